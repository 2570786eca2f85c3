package pkcs11

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trentkms/trent/hsm"
)

func TestInitializationThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answer := make(chan struct{})
		defer close(answer)
		_, err := loadWithin(time.Minute, "vendor.so", func() (*Library, error) {
			<-answer
			return nil, errors.New("too late")
		})
		if !errors.Is(err, hsm.ErrUnavailable) {
			t.Errorf("loadWithin(a library that hangs) = %v, want ErrUnavailable", err)
		}
	})
}
