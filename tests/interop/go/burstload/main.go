// Makes the bursts that follow a member's restart, for the benchmark (bench/bursts.ts), and prints their costs as JSON.
// It enables authentication. The clients sign in with their certificate, whose common name is the user "bench".
//
//	burstload ENDPOINT CERTIFICATE KEY PID
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const (
	user            = "bench"
	clientCount     = 200
	revisionCount   = 2000
	writerCount     = 50
	serviceCount    = 500
	busyClientCount = 20
	busyCallerCount = 500
)

var (
	ctx   = context.Background()
	value = strings.Repeat("v", 256)
)

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}

// together runs work(0) to work(count-1) at once, and waits for all of them.
func together(count int, work func(int)) {
	var workers sync.WaitGroup
	for i := range count {
		workers.Go(func() { work(i) })
	}
	workers.Wait()
}

func connect(config clientv3.Config, count int) []*clientv3.Client {
	clients := make([]*clientv3.Client, count)
	together(count, func(i int) {
		clients[i] = must(clientv3.New(config))
		must(clients[i].Get(ctx, "/app/none"))
	})
	return clients
}

func disconnect(clients []*clientv3.Client) {
	together(len(clients), func(i int) { clients[i].Close() })
}

func enableAuthentication(client *clientv3.Client) {
	for _, name := range []string{"root", user} {
		must(client.UserAddWithOptions(ctx, name, "", &clientv3.UserAddOptions{NoPassword: true}))
		must(client.RoleAdd(ctx, name))
		must(client.UserGrantRole(ctx, name, name))
	}
	must(client.RoleGrantPermission(ctx, user, "/app/", "/app0", clientv3.PermissionType(clientv3.PermReadWrite)))
	must(client.AuthEnable(ctx))
}

// cpuSeconds is the user and system time of all threads of a process.
func cpuSeconds(pid string) float64 {
	stat := string(must(os.ReadFile("/proc/" + pid + "/stat")))
	fields := strings.Fields(stat[strings.LastIndex(stat, ")")+1:])
	return float64(must(strconv.Atoi(fields[11]))+must(strconv.Atoi(fields[12]))) / 100
}

func service(i int) string {
	return fmt.Sprintf("/app/services/%d/", i%serviceCount)
}

// resumeWatches returns the member's CPU time until all watches have the events that they missed.
func resumeWatches(config clientv3.Config, pid string, clientCount, watchesPerClient int) float64 {
	clients := connect(config, clientCount)
	defer disconnect(clients)
	first := must(clients[0].Get(ctx, "/app/none")).Header.Revision + 1
	together(writerCount, func(writer int) {
		for i := writer; i < revisionCount; i += writerCount {
			must(clients[0].Put(ctx, service(i)+strconv.Itoa(i), value))
		}
	})
	time.Sleep(time.Second)
	before := cpuSeconds(pid)
	together(clientCount*watchesPerClient, func(i int) {
		responses := clients[i/watchesPerClient].Watch(ctx, service(i), clientv3.WithPrefix(), clientv3.WithRev(first))
		for missing := revisionCount / serviceCount; missing > 0; {
			response, isOpen := <-responses
			if !isOpen || response.Err() != nil {
				log.Fatal("a watch has ended: ", response.Err())
			}
			missing -= len(response.Events)
		}
	})
	return cpuSeconds(pid) - before
}

// connectToBusy returns the seconds until all new clients have had a response, and the other clients' calls a second meanwhile.
func connectToBusy(config clientv3.Config) (seconds, callsPerSecond float64) {
	busy := connect(config, busyClientCount)
	defer disconnect(busy)
	var isOver atomic.Bool
	var calls atomic.Int64
	var callers sync.WaitGroup
	for i := range busyCallerCount {
		callers.Go(func() {
			client, key := busy[i%busyClientCount], "/app/busy/"+strconv.Itoa(i)
			for !isOver.Load() {
				must(client.Put(ctx, key, value))
				must(client.Get(ctx, key))
				calls.Add(2)
			}
		})
	}
	time.Sleep(2 * time.Second)
	began, before := time.Now(), calls.Load()
	clients := connect(config, clientCount)
	seconds = time.Since(began).Seconds()
	callsPerSecond = float64(calls.Load()-before) / seconds
	isOver.Store(true)
	callers.Wait()
	disconnect(clients)
	return seconds, callsPerSecond
}

func main() {
	if len(os.Args) != 5 {
		log.Fatal("usage: burstload ENDPOINT CERTIFICATE KEY PID")
	}
	certificate := must(tls.LoadX509KeyPair(os.Args[2], os.Args[3]))
	secured := &tls.Config{Certificates: []tls.Certificate{certificate}, RootCAs: x509.NewCertPool()}
	secured.RootCAs.AddCert(certificate.Leaf)
	config := clientv3.Config{Endpoints: []string{"https://" + os.Args[1]}, TLS: secured, Logger: zap.NewNop()}
	enableAuthentication(must(clientv3.New(config)))
	costs := map[string]float64{
		"manyResumeCpuSeconds": resumeWatches(config, os.Args[4], clientCount, 25),
		"fewResumeCpuSeconds":  resumeWatches(config, os.Args[4], 4, 500),
	}
	costs["connectSeconds"], costs["callsPerSecond"] = connectToBusy(config)
	fmt.Println(string(must(json.Marshal(costs))))
}
