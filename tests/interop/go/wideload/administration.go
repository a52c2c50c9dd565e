package main

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func hash(r *request) {
	for range r.Calls {
		r.result = must(r.client.HashKV(r.ctx, r.Endpoint, 0)).Hash
	}
}

// Writes the snapshot to `Path`, and checks the digest at its end.
func snapshot(r *request) {
	source, file := must(r.client.Snapshot(r.ctx)), must(os.Create(r.Path))
	defer source.Close()
	defer file.Close()
	size := must(io.Copy(file, source)) - sha256.Size
	digest := sha256.New()
	must(io.Copy(digest, io.NewSectionReader(file, 0, size)))
	expect("the digest", string(digest.Sum(nil)), string(must(io.ReadAll(io.NewSectionReader(file, size, sha256.Size)))))
}

func defragment(r *request) { must(r.client.Defragment(r.ctx, r.Endpoint)) }

// Go's client opens a connection for each of these calls.
func status(r *request) {
	r.each(r.Calls, func(int) {
		response := must(r.client.Status(r.ctx, r.Endpoint))
		expect("the leader", response.Leader, response.Header.MemberId)
	})
}

func members(r *request) {
	r.each(r.Calls, func(int) { expect("the number of members", len(must(r.client.MemberList(r.ctx)).Members), 1) })
}

func connectEach(r *request) {
	r.each(r.Calls, func(i int) {
		client, key := connect(r.Endpoint, ""), r.key(r.scattered(i))
		defer client.Close()
		r.checkGet(must(client.Get(r.ctx, key)).Kvs, key)
	})
}

func (r *request) permit(role, prefix string) {
	permission := clientv3.PermissionType(clientv3.PermReadWrite)
	must(r.client.RoleGrantPermission(r.ctx, role, prefix, clientv3.GetPrefixRangeEnd(prefix), permission))
}

// Adds the users root and app. The second may read and write all keys that begin with a slash.
func enableAuth(r *request) {
	for _, name := range []string{"root", "app"} {
		must(r.client.UserAdd(r.ctx, name, password))
		must(r.client.RoleAdd(r.ctx, name))
		must(r.client.UserGrantRole(r.ctx, name, name))
	}
	r.permit("app", "/")
	must(r.client.AuthEnable(r.ctx))
}

func authenticate(r *request) {
	r.each(r.Calls, func(int) { expect("a token", must(r.client.Authenticate(r.ctx, "app", password)).Token != "", true) })
}

func permissions(r *request) {
	role := r.Prefix
	must(r.client.RoleAdd(r.ctx, role))
	for i := range r.Count {
		r.permit(role, fmt.Sprintf("/tenants/%d/", i))
	}
	expect("the number of permissions", len(must(r.client.RoleGet(r.ctx, role)).Perm), r.Count)
	must(r.client.RoleDelete(r.ctx, role))
}

// Users without passwords, as certificates identify them.
func users(r *request) {
	name := func(i int) string { return fmt.Sprintf("service-%d", i) }
	r.each(r.Count, func(i int) {
		must(r.client.UserAddWithOptions(r.ctx, name(i), "", &clientv3.UserAddOptions{NoPassword: true}))
		must(r.client.UserGrantRole(r.ctx, name(i), "app"))
	})
	expect("the number of users", len(must(r.client.UserList(r.ctx)).Users), r.Count+2)
	r.each(r.Count, func(i int) { must(r.client.UserDelete(r.ctx, name(i))) })
}
