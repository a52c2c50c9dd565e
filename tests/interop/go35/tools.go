//go:build tools

// Package tools pins Go etcd 3.5, which cannot share a cluster with 3.7.
package tools

import _ "go.etcd.io/etcd/server/v3"
