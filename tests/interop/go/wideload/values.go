package main

// What a Go program does in place of the SDK's calls for JSON values. bench/wide/sdk-worker.ts has those calls.

import (
	"encoding/json"
	"strconv"

	clientv3 "go.etcd.io/etcd/client/v3"
)

type user struct {
	Name      string   `json:"name"`
	ID        int      `json:"id"`
	Email     string   `json:"email"`
	Plan      string   `json:"plan"`
	Active    bool     `json:"active"`
	Logins    int      `json:"logins"`
	Tags      []string `json:"tags"`
	CreatedAt string   `json:"createdAt"`
}

type document struct {
	Version int    `json:"version"`
	Items   []item `json:"items"`
}

type item struct {
	ID     int    `json:"id"`
	Name   string `json:"name"`
	Logins int    `json:"logins"`
}

var decodedUsers []user

func decodeUsers(data dataset) {
	for _, record := range data.records {
		decodedUsers = append(decodedUsers, decode[user]([]byte(record.Value)))
	}
}

func decode[T any](text []byte) (value T) {
	must(0, json.Unmarshal(text, &value))
	return value
}

func encode(value any) string { return string(must(json.Marshal(value))) }

// Reads, changes and writes a value, unless it has changed meanwhile.
func change[T any](r *request, key string, edit func(*T)) {
	kv := must(r.client.Get(r.ctx, key)).Kvs[0]
	value := decode[T](kv.Value)
	edit(&value)
	unchanged := clientv3.Compare(clientv3.ModRevision(key), "=", kv.ModRevision)
	expect("the outcome", must(r.client.Txn(r.ctx).If(unchanged).Then(clientv3.OpPut(key, encode(value))).Commit()).Succeeded, true)
}

func updateValue(r *request) {
	r.each(r.Count, func(i int) { change(r, r.key(i), func(value *user) { value.Logins++ }) })
}

func increment(r *request) {
	must(r.client.Put(r.ctx, r.Prefix, "0"))
	for range r.Calls {
		change(r, r.Prefix, func(count *int) { *count++ })
	}
	expect("the count", string(must(r.client.Get(r.ctx, r.Prefix)).Kvs[0].Value), strconv.Itoa(r.Calls))
}

func view(r *request) {
	response := r.getAll()
	values := map[string]user{}
	for _, kv := range response.Kvs {
		values[string(kv.Key)] = decode[user](kv.Value)
	}
	created(r.client.Watch(r.ctx, r.all(), clientv3.WithPrefix(), clientv3.WithRev(response.Header.Revision+1), clientv3.WithCreatedNotify()))
	expect("the number of keys", len(values), r.Count)
}

func putDocument(r *request) {
	var value document
	for _, each := range decodedUsers[:r.Count] {
		value.Items = append(value.Items, item{each.ID, each.Name, each.Logins})
	}
	for range r.Calls {
		if r.Indents {
			must(r.client.Put(r.ctx, r.Prefix, string(must(json.MarshalIndent(value, "", "  ")))))
		} else {
			must(r.client.Put(r.ctx, r.Prefix, encode(value)))
		}
	}
}

func getDocument(r *request) {
	for range r.Calls {
		expect("the number of items", len(decode[document](must(r.client.Get(r.ctx, r.Prefix)).Kvs[0].Value).Items), r.Count)
	}
}

func editDocument(r *request) {
	for call := range r.Calls {
		change(r, r.Prefix, func(value *document) { value.Version++; value.Items[r.scattered(call)].Logins++ })
	}
}

// Drops the first item, changes all others, and appends one.
func rebuildDocument(r *request) {
	for call := range r.Calls {
		change(r, r.Prefix, func(value *document) {
			items := make([]item, 0, len(value.Items))
			for _, each := range value.Items[1:] {
				items = append(items, item{each.ID, each.Name, each.Logins + 1})
			}
			*value = document{value.Version + 1, append(items, item{r.Count + call, "new", 0})}
		})
	}
}
