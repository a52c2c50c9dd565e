//go:build tools

// Package tools pins Go etcd of the line before, which a cluster may be downgraded to.
package tools

import (
	_ "go.etcd.io/etcd/etcdutl/v3"
	_ "go.etcd.io/etcd/server/v3"
)
