// Package node is a running node of a region. It opens every part (HSM, audit log, Raft group, region, API), passes each to those that need
// it, and closes them again. Commands, tests and simulators start a node with Open.
//
// It also contains what the node does for its operators: the admin API, on a socket and behind signatures. Its types of requests and
// answers are shared with the commands of package main, which are its client.
package node
