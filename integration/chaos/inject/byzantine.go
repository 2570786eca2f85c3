package inject

import (
	"bufio"
	"context"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"time"

	"github.com/trentkms/trent/region/link"
	"github.com/trentkms/trent/region/multiregion/liar"
)

// A Byzantine peer: a region that lies. The nodes of the other regions write their requests and answers to a file, from which the liar learns more than any
// region could hear from others.

// maxTapped bounds the size of the messages that are written, in bytes.
const maxTapped = 64 << 10

// tappedLink writes down the messages on a link.
type tappedLink struct {
	link.Link
	to *os.File
}

func tap(l link.Link, path string) link.Link {
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		panic("chaos: " + err.Error())
	}
	return &tappedLink{l, f}
}

// Call implements link.Link.
func (l *tappedLink) Call(ctx context.Context, region string, request []byte) ([]byte, error) {
	answer, err := l.Link.Call(ctx, region, request)
	if err == nil && len(request) < maxTapped && len(answer) < maxTapped { // one write each: several processes append
		_, _ = l.to.WriteString("q" + hex.EncodeToString(request) + "\na" + hex.EncodeToString(answer) + "\n")
	}
	return answer, err
}

// Times of a liar: how long it waits for more to learn from, and for an answer. Otherwise it lies without a pause.
const (
	liarWaits  = 100 * time.Millisecond
	liarListen = 5 * time.Second
	liesAtOnce = 50
)

// lie makes the node, while it leads its region, tell the others lies about everything that it learns, until its process ends.
func (d *Injector) lie(l link.Link, path string) {
	n := d.node
	untrue := liar.New(n.Region, 1, func(message []byte) ([]byte, error) {
		st := n.Cluster().State()
		if st.RegionKeys() == nil {
			return nil, errors.New("the region has no signing key yet")
		}
		out, err := n.Service().SignStatements(n.Context, st, [][]byte{message})
		if err != nil {
			return nil, err
		}
		return out[0], nil
	})
	f, err := os.Open(path)
	for err != nil && n.Context.Err() == nil {
		time.Sleep(liarWaits)
		f, err = os.Open(path)
	}
	if err != nil {
		return
	}
	defer func() { _ = f.Close() }()
	var line []byte
	for r := bufio.NewReader(f); n.Context.Err() == nil; {
		more, err := r.ReadBytes('\n')
		line = append(line, more...)
		if err == nil {
			hear(untrue, line)
			line = line[:0]
			continue
		}
		if !errors.Is(err, io.EOF) {
			return
		}
		if _, leads := n.Cluster().Leading(); leads && n.Cluster().State().Region() != nil {
			untrue.Begin(n.Cluster().State().Region().Incarnation())
			for range liesAtOnce {
				for _, p := range l.Peers() {
					if lie := untrue.Lie(); lie != nil {
						ctx, cancel := context.WithTimeout(n.Context, liarListen)
						_, _ = l.Call(ctx, p.Region, lie)
						cancel()
					}
				}
			}
		}
		time.Sleep(liarWaits)
	}
}

func hear(l *liar.Liar, line []byte) {
	if len(line) < 2 {
		return
	}
	b, err := hex.DecodeString(string(line[1 : len(line)-1]))
	switch {
	case err != nil:
	case line[0] == 'q':
		l.Hear(b)
	default:
		l.HearAnswer(b)
	}
}
