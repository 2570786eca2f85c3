// Package store uses keys in HSM clusters of tenants: keys that are made in a PKCS#11 token, used in it and never leave it.
//
// The package guarantees:
//   - A cluster's Cryptoki library runs in a process of its own for each HSM ([Work]), which is told what to do over its pipes. A crash, a
//     hang or a lost network in there ends that process and nothing else: it is started again, later each time but within a
//     second while calls need it, and other HSMs of the cluster take over meanwhile.
//   - A caller never waits longer than its context and the limits of this package.
//   - Passwords travel over the pipe alone, and are wiped. One that was refused is not presented again by the same [Session].
//   - What a worker says is checked like any other input from outside.
package store
