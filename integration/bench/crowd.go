package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/fsm"
)

// crowd fills the log of a stopped node with rows, many times faster than the API could. Its keys have the size of real ones, but material that
// no HSM can unwrap.
type crowd struct {
	*cluster.Node
	like *fsm.Key // a key that the API has made
}

const benchAccount = "111122223333"

// openCrowd opens the log of a region's only node, which has the key like. It takes snapshots only on request.
func openCrowd(ctx context.Context, m *member, like string) (*crowd, error) {
	fatal := func(err error) {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
	machine, err := fsm.New(fsm.Options{Fatal: fatal})
	if err != nil {
		return nil, err
	}
	n, err := cluster.Open(cluster.Config{
		Dir: filepath.Join(m.dir, "data", "raft"), FSM: machine, Fatal: fatal, SnapshotThreshold: 1 << 40,
	})
	if err != nil {
		return nil, err
	}
	c := &crowd{Node: n}
	st, err := n.View(ctx)
	if err == nil {
		c.like = st.Key(benchAccount, like)
		quotas := st.Quotas()
		quotas.KeysPerAccount = 1 << 29
		err = c.propose(ctx, &fsm.SetQuotas{Quotas: quotas})
	}
	for _, scope := range []string{fsm.StorageOfAccounts, fsm.StorageOfRegion} {
		if err == nil {
			err = c.propose(ctx, &fsm.SetStorageLimit{Scope: scope})
		}
	}
	if err != nil {
		_ = n.Close()
		return nil, err
	}
	return c, nil
}

// crowdRecord has the size of a change's audit record.
var crowdRecord = fmt.Appendf(nil, `{"eventName":"Bench","padding":"%1400s"}`, "")

func (c *crowd) propose(ctx context.Context, body fsm.Body) error {
	cmd := fsm.Command{Attempt: 1, Body: body, Audit: crowdRecord}
	_, _ = rand.Read(cmd.ID[:]) // never fails
	res, err := c.Propose(ctx, cmd)
	if err == nil && res.Code != fsm.OK {
		err = fmt.Errorf("%T was refused: %s", body, res.Detail)
	}
	return err
}

const proposers = 64

// add proposes the rows from 0 to count-1.
func (c *crowd) add(ctx context.Context, count int, row func(i int) fsm.Body) error {
	var next atomic.Int64
	g, ctx := errgroup.WithContext(ctx)
	for range proposers {
		g.Go(func() error {
			for i := int(next.Add(1)); i <= count; i = int(next.Add(1)) {
				if err := c.propose(ctx, row(i-1)); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return g.Wait()
}

// scattered stands for the random bytes of an id: ids in ascending order would flatter the indexes.
func scattered(i int) []byte {
	sum := sha256.Sum256(fmt.Append(nil, i))
	return sum[:]
}

func crowdKeyID(i int) string {
	b := scattered(i)
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:16])
}

func (c *crowd) key(i int) fsm.Body {
	k, m := *c.like, c.like.Materials[0]
	m.ID, m.Blob = scattered(i), bytes.Repeat([]byte{byte(i)}, len(m.Blob))
	k.ID, k.Materials = crowdKeyID(i), []fsm.Material{m}
	return &fsm.CreateKey{Key: k}
}

func crowdAlias(i int) fsm.Body {
	return &fsm.CreateAlias{Account: benchAccount, Name: fmt.Sprintf("alias/tenant-%d", i), KeyID: crowdKeyID(i)}
}

// usersPerAccount is below IAM's quota.
const usersPerAccount = 1000

func crowdAccountID(i int) string { return fmt.Sprintf("2%011d", i) }

func crowdAccount(i int) fsm.Body {
	return &fsm.PutAccount{Account: fsm.Account{ID: crowdAccountID(i), CreatedAt: 1}}
}

func crowdUserID(i int) string { return fmt.Sprintf("AIDA%X", scattered(i))[:21] }

func crowdUser(i int) fsm.Body {
	policy := fmt.Sprintf(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"kms:Decrypt","Resource":"arn:aws:kms:*:*:key/%s"}]}`, crowdKeyID(i))
	return &fsm.PutIdentity{Identity: fsm.Identity{
		Account: crowdAccountID(i / usersPerAccount), Type: fsm.IdentityUser, ID: crowdUserID(i), Name: fmt.Sprint("user-", i), Path: "/", CreatedAt: 1,
		Inline: []fsm.InlinePolicy{{Name: "keys", Document: policy}},
	}}
}

// crowdGrant gives each user ten grants.
func crowdGrant(i int) fsm.Body {
	return &fsm.CreateGrant{Grant: fsm.Grant{
		ID: fmt.Sprintf("%x", scattered(i)), Account: benchAccount, KeyID: crowdKeyID(i), IssuingAccount: benchAccount, Operations: fsm.GrantDecrypt,
		Grantee: fsm.GrantPrincipal{ARN: fmt.Sprintf("arn:aws:iam::%s:user/user-%d", crowdAccountID(i/10/usersPerAccount), i/10), UniqueID: crowdUserID(i / 10)},
	}}
}
