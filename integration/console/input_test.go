package console_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// Pages redraw their parts whenever an answer arrives, so an element can be replaced or moved between
// being found and being used. All clicking and typing therefore goes through click and enter, which
// look at what became of their input, and try again if it was lost.

// press presses the button or follows the link with a text: the last one on the page, which belongs to an open dialog if there is one.
func (p *tab) press(text string) {
	p.t.Helper()
	path := fmt.Sprintf("(//*[self::button or self::a or self::summary][normalize-space()=%[1]s or @aria-label=%[1]s])[last()]", quoted(text))
	p.do("press "+text, click(path))
}

// tick ticks the box, or chooses the option, with a label that contains a text.
func (p *tab) tick(text string) {
	p.t.Helper()
	path := fmt.Sprintf("(//label[.//input and contains(normalize-space(), %s)]//input)[last()]", quoted(text))
	p.do("tick "+text, click(path))
}

// write replaces the content of the field with a label.
func (p *tab) write(label, text string) {
	p.t.Helper()
	path := fmt.Sprintf("(//*[@id=//label[normalize-space()=%[1]s]/@for or @aria-label=%[1]s])[last()]", quoted(label))
	p.do("write "+label, enter(path, text))
}

// findScript defines find, which returns the element that is at an XPath now.
const findScript = `const find = () => document.evaluate(%s, document, null, XPathResult.FIRST_ORDERED_NODE_TYPE).singleNodeValue;`

// aimScript returns the point at which the element can be clicked, or null while it is absent, disabled
// or covered. Until the next click has arrived, mouse events that would reach something else are dropped.
const aimScript = `
	const reaches = (target) => (find()?.closest('label') ?? find())?.contains(target);
	const middle = () => {
		const box = find().getClientRects()[0];
		const at = box && { X: box.x + box.width / 2, Y: box.y + box.height / 2 };
		return at && reaches(document.elementFromPoint(at.X, at.Y)) ? at : null;
	};
	if (!find() || find().disabled) return null;
	if (!middle()) find().scrollIntoView({ block: 'center', inline: 'center', behavior: 'instant' });
	const at = middle();
	if (!at) return null;
	window.aim?.abort();
	window.aim = new AbortController();
	for (const type of ['mousedown', 'mouseup', 'click']) {
		addEventListener(type, (event) => {
			if (!reaches(event.target)) {
				event.preventDefault();
				event.stopImmediatePropagation();
			} else if (type === 'click') {
				window.aim.abort();
			}
		}, { capture: true, signal: window.aim.signal });
	}
	return at;`

// click clicks the element at an XPath with the mouse, exactly once.
func click(path string) chromedp.Action[chromedp.Void] {
	return untilDone(func(ctx context.Context, t *chromedp.Target) (bool, error) {
		at, err := onElement[*struct{ X, Y float64 }](path, aimScript)(ctx, t)
		if err != nil || at == nil {
			return false, err
		}
		if _, err := chromedp.MouseClickXY(at.X, at.Y)(ctx, t); err != nil {
			return false, err
		}
		// A click that misses does nothing. So if the page has gone, or is going, the click has arrived.
		missed, _ := chromedp.Evaluate[bool](`window.aim?.signal.aborted === false`)(ctx, t)
		return !missed, ctx.Err()
	})
}

// enter replaces the content of the field at an XPath, with the keyboard.
func enter(path, text string) chromedp.Action[chromedp.Void] {
	const focus = `window.field = find(); window.field?.focus(); return window.field === document.activeElement;`
	arrived := `return find() === window.field && window.field === document.activeElement || find()?.value === ` + literal(text)
	return untilDone(func(ctx context.Context, t *chromedp.Target) (bool, error) {
		if focused, err := onElement[bool](path, focus)(ctx, t); err != nil || !focused {
			return false, err
		}
		for _, key := range []chromedp.Action[chromedp.Void]{
			chromedp.KeyEvent("a", chromedp.KeyModifiers(chromedp.ModifierCtrl)), chromedp.KeyEvent(kb.Backspace),
		} {
			if _, err := key(ctx, t); err != nil {
				return false, err
			}
		}
		if _, err := cdp.Call(ctx, t, input.InsertText, input.InsertTextParams{Text: text}); err != nil {
			return false, err
		}
		return onElement[bool](path, arrived)(ctx, t)
	})
}

// onElement runs the body of a function in which find returns the element at an XPath.
func onElement[T any](path, body string) chromedp.Action[T] {
	return chromedp.Evaluate[T]("(() => {" + fmt.Sprintf(findScript, literal(path)) + body + "})()")
}

// untilDone repeats an attempt until it succeeds or the step's time is over. It also repeats after an
// error, since scripts fail while one page gives way to the next.
func untilDone(attempt func(context.Context, *chromedp.Target) (bool, error)) chromedp.Action[chromedp.Void] {
	return chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		for {
			done, err := attempt(ctx, t)
			if done && err == nil {
				return nil
			}
			select {
			case <-ctx.Done():
				return fmt.Errorf("the element is absent, disabled or covered (last error: %v): %w", err, ctx.Err())
			case <-time.After(20 * time.Millisecond):
			}
		}
	})
}

// TestInputSurvivesRedrawing: a page replaces or moves its elements at the worst moments.
func TestInputSurvivesRedrawing(t *testing.T) {
	t.Parallel()
	p := newTab(t, browser(t))
	eval[bool](p, `
		const pressed = [];
		const draw = (...names) => {
			document.body.innerHTML = names.map((name) => '<p><button>' + name + '</button>').join('') + '<input aria-label="Name">';
			document.querySelectorAll('button').forEach((b) => { b.onclick = () => pressed.push(b.textContent); });
		};
		const once = (type, act) => addEventListener(type, act, { once: true });
		draw('Save', 'Delete'), true`)
	for _, redraw := range []string{
		`once('mousedown', () => draw('Save', 'Delete'))`,
		`once('pointerdown', () => draw('Delete', 'Save'))`,
		`once('pointerup', () => draw('Save', 'Delete'))`,
	} {
		eval[bool](p, redraw+", true")
		p.press("Save")
		if got := eval[string](p, "pressed.splice(0).join()"); got != "Save" {
			t.Errorf("press(Save) after %s pressed %q, want Save once", redraw, got)
		}
	}
	eval[bool](p, `once('keydown', () => draw('Save')), true`)
	p.write("Name", "ours")
	if got := eval[string](p, "document.querySelector('input').value"); got != "ours" {
		t.Errorf("write(Name, ours) left %q in a field that was redrawn", got)
	}
}
