// Makes the calls of the wide benchmark (bench/wide) through etcd's own client, and checks their results.
//
//	wideload NAME=FILE...  reads each file of records as the data set NAME
//
// Each line of standard input is a request in JSON (bench/wide/site.ts has its fields). The response is a line with a
// result that must be the same for every server. A failed call or a wrong result ends the program.
package main

import (
	"context"
	"encoding/json"
	"io"
	"log"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"etcd-ts.dev/interop/records"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const (
	password       = "correct horse"
	requestTimeout = 10 * time.Minute
)

type dataset struct {
	records []records.Record
	numbers map[string]int
}

type request struct {
	Op, Endpoint, User, Data, DataPrefix, Prefix, Path string
	From, Count, Calls, Callers, Batch, Watchers       int
	Lease                                              int64
	Decodes, Indents                                   bool

	ctx    context.Context
	client *clientv3.Client
	data   dataset
	result any
}

var operations = map[string]func(*request){
	"get": get, "getMany": getMany, "range": wholeRange, "pages": pages, "stream": stream, "keys": keys, "count": count,
	"rangeInTxn": rangeInTxn, "byValue": byValue, "newest": newest, "lastKeys": lastKeys, "changedSince": changedSince,
	"fill": fill, "put": put, "update": update, "delete": deleteEach, "deletePrefix": deletePrefix,
	"compact": compact, "reset": reset,
	"catchUp": catchUp, "notify": notify, "createWatchers": createWatchers,
	"grant": grant, "keepAlive": keepAlive, "revoke": revoke, "timeToLive": timeToLive, "leases": leases,
	"lock": lock, "elect": elect,
	"hash": hash, "snapshot": snapshot, "defragment": defragment, "status": status, "members": members, "connect": connectEach,
	"enableAuth": enableAuth, "authenticate": authenticate, "permissions": permissions, "users": users,
	"view": view, "updateValue": updateValue, "increment": increment, "holdLease": holdLease,
	"putDocument": putDocument, "getDocument": getDocument, "editDocument": editDocument, "rebuildDocument": rebuildDocument,
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

func expect[T comparable](what string, actual, expected T) {
	if actual != expected {
		log.Panicf("%s: %.200v instead of %.200v", what, actual, expected)
	}
}

// Calls `call` with each number below `count`, from concurrent callers.
func (r *request) each(count int, call func(i int)) {
	var next atomic.Int64
	var callers sync.WaitGroup
	for range r.Callers {
		callers.Go(func() {
			for i := int(next.Add(1)) - 1; i < count; i = int(next.Add(1)) - 1 {
				call(i)
			}
		})
	}
	callers.Wait()
}

func connect(endpoint, user string) *clientv3.Client {
	config := clientv3.Config{Endpoints: []string{endpoint}, Logger: zap.NewNop()}
	if user != "" {
		config.Username, config.Password = user, password
	}
	return must(clientv3.New(config))
}

func readDataset(path string) dataset {
	file := must(os.Open(path))
	defer file.Close()
	data := dataset{numbers: map[string]int{}}
	records.Read(file, func(key, value string) bool {
		data.numbers[key] = len(data.records)
		data.records = append(data.records, records.Record{Key: key, Value: value})
		return true
	})
	return data
}

func main() {
	datasets := map[string]dataset{}
	for _, argument := range os.Args[1:] {
		name, path, _ := strings.Cut(argument, "=")
		datasets[name] = readDataset(path)
	}
	decodeUsers(datasets["values"])
	clients := map[[2]string]*clientv3.Client{}
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	must(0, output.Encode(os.Getpid()))
	for {
		r := &request{Calls: 1, Callers: 1, Watchers: 1}
		err := input.Decode(r)
		if err == io.EOF {
			return
		}
		must(0, err)
		identity := [2]string{r.Endpoint, r.User}
		if clients[identity] == nil {
			clients[identity] = connect(r.Endpoint, r.User)
		}
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		r.ctx, r.client, r.data = ctx, clients[identity], datasets[r.Data]
		log.SetPrefix(r.Op + ": ")
		operations[r.Op](r)
		cancel()
		must(0, output.Encode(r.result))
	}
}
