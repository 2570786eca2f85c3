package console_test

import (
	"bytes"
	"cmp"
	"flag"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/chromedp/chromedp"
)

var (
	writeManual   = flag.Bool("write-manual", false, "take the pictures of docs/guides/console.md again")
	manualTraffic = flag.Duration("manual-traffic", 5*time.Minute, "how long the demo runs before its pictures are taken")
)

// picture takes a picture for the manual if -write-manual is set. It removes temporary messages first.
func (p *tab) picture(name string) {
	p.t.Helper()
	if !*writeManual {
		return
	}
	p.do("wait for the page", chromedp.WaitNotPresent(`[aria-busy=true]`))
	eval[bool](p, `document.querySelectorAll('.messages > *').forEach((m) => m.remove()), document.activeElement.blur(), true`)
	b, err := chromedp.Run(p.ctx, chromedp.CaptureScreenshot())
	if err == nil {
		b, err = smaller(b)
	}
	if err == nil {
		err = os.WriteFile(filepath.Join("..", "..", "docs", "console", name+".png"), b, 0o644)
	}
	if err != nil {
		p.t.Fatal(err)
	}
}

// smaller keeps the 256 most frequent colours of a picture, which is enough for pages.
func smaller(b []byte) ([]byte, error) {
	full, err := png.Decode(bytes.NewReader(b))
	if err != nil {
		return nil, err
	}
	count := make(map[color.Color]int)
	for y := range full.Bounds().Dy() {
		for x := range full.Bounds().Dx() {
			count[full.At(x, y)]++
		}
	}
	most := slices.SortedFunc(maps.Keys(count), func(a, b color.Color) int { return cmp.Compare(count[b], count[a]) })
	few := image.NewPaletted(full.Bounds(), most[:min(len(most), 256)])
	draw.Draw(few, few.Bounds(), full, image.Point{}, draw.Src)
	var out bytes.Buffer
	err = (&png.Encoder{CompressionLevel: png.BestCompression}).Encode(&out, few)
	return out.Bytes(), err
}
