package accesscmd

import (
	"fmt"
	"io"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/trentkms/trent/internal/client/inventory"
	"github.com/trentkms/trent/internal/service/access"
)

// TestAtScale checks that pages which end for lack of budget lose nobody, and reports what they take.
func TestAtScale(t *testing.T) {
	keys, err := strconv.Atoi(os.Getenv("TRENT_SCALE_KEYS"))
	if err != nil {
		t.Skip("make access-scale runs it")
	}
	l := newLab(t)
	many := func(n int, f func(i int)) {
		const clients = 32
		var wg sync.WaitGroup
		for first := range clients {
			wg.Go(func() {
				for i := first; i < n; i += clients {
					f(i)
				}
			})
		}
		wg.Wait()
	}
	// Every policy is another document; a tenth of the users and roles have access.
	own := func(i int) string {
		action := map[bool]string{true: "kms:Decrypt", false: "kms:ListKeys"}[i%10 == 0]
		return allow(action) + fmt.Sprintf(`,"Condition":{"StringEquals":{"kms:EncryptionContext:tenant":"%d"}}`, i)
	}
	many(5000, func(i int) { l.user(fmt.Sprint("user", i), own(i)) })
	many(1000, func(i int) { l.role(fmt.Sprint("role", i), fmt.Sprintf(`{"AWS":"IAM:user/user%d"}`, i), own(i)) })
	start, n, count := time.Now(), 0, 0
	l.check(pages(t.Context(), "GetKeyAccess", request{"KeyId": l.key}, func(out *access.GetKeyAccessOutput) access.Page {
		if n, count = n+len(out.Principals), count+1; count == 1 {
			t.Logf("the first page has %d principals and took %v", n, time.Since(start))
		}
		return out.Page
	}))
	if t.Logf("%d pages took %v", count, time.Since(start)); n != 601 {
		t.Errorf("%d principals have access, want the root user, 500 users and 100 roles", n)
	}

	many(keys-1, func(int) { l.kms("CreateKey", request{"Origin": "EXTERNAL"}) })
	start = time.Now()
	r := inventory.New(start)
	l.check(pages(t.Context(), "ListKeyInventory", request{"Limit": 1000}, func(page *access.ListKeyInventoryOutput) access.Page {
		r.AddKeys(page.Keys)
		return page.Page
	}))
	l.check(r.CycloneDX(io.Discard))
	if t.Logf("the inventory of %d keys took %v", keys, time.Since(start)); len(r.Keys) != keys || len(r.Omissions()) > 0 {
		t.Errorf("the inventory has %d keys and leaves out %q, want all %d", len(r.Keys), r.Omissions(), keys)
	}
}
