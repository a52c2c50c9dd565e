package main

import (
	"context"
	"fmt"
	"log"
	"net"
	"net/http"
	"sync"
	"time"

	"etcd-ts.dev/interop/loads"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	lightInterval = time.Second
	lightTTL      = 5
)

type lightReport struct {
	Calls         int64 `json:"calls"`
	FailedUpdates int64 `json:"failedUpdates"`
	FailedGets    int64 `json:"failedGets"`
	FailedProbes  int64 `json:"failedProbes"`
	LostLease     bool  `json:"lostLease"`
	// How long each call took, by kind, in the order in which they ended.
	Ms map[string][]int64 `json:"ms"`
}

// A client of another user and address that asks for little. Like a kubelet, it opens a connection for each probe.
type lightClient struct {
	client *clientv3.Client
	probes *http.Client
	url    string
	value  string
}

func newLightClient(url, value string) *lightClient {
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	transport := &http.Transport{TLSClientConfig: loads.TLS(), DialContext: dialer.DialContext, DisableKeepAlives: true}
	probes := &http.Client{Transport: transport, Timeout: *deadline}
	return &lightClient{client: loads.ConnectAsRoot([]string{url}), probes: probes, url: url, value: value}
}

// Begins to call, and returns a function that stops and reports.
func (l *lightClient) start() func() lightReport {
	ctx, stop := context.WithCancel(context.Background())
	lease, err := l.client.Grant(ctx, lightTTL)
	loads.Must(err)
	renewals, err := l.client.KeepAlive(ctx, lease.ID)
	loads.Must(err)
	began := time.Now()
	report := lightReport{Ms: map[string][]int64{}}
	var mutex sync.Mutex
	var group sync.WaitGroup
	group.Go(func() {
		for range renewals {
		}
		report.LostLease = ctx.Err() == nil
	})
	count := func(name string, failures *int64, call func(context.Context) error) {
		group.Go(func() {
			called := time.Now()
			err := withDeadline(*deadline, call)
			mutex.Lock()
			defer mutex.Unlock()
			report.Ms[name] = append(report.Ms[name], time.Since(called).Milliseconds())
			if err != nil {
				log.Printf("the light client's %s failed after %.0f s: %v", name, time.Since(began).Seconds(), err)
				*failures++
			}
		})
	}
	group.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(lightInterval) {
			report.Calls++
			count("update", &report.FailedUpdates, l.update)
			count("get", &report.FailedGets, l.get)
			count("probe", &report.FailedProbes, l.probe)
		}
	})
	return func() lightReport {
		stop()
		group.Wait()
		l.client.Revoke(context.Background(), lease.ID)
		return report
	}
}

func (l *lightClient) update(ctx context.Context) error {
	_, err := l.client.Txn(ctx).Then(clientv3.OpPut("/light", l.value)).Commit()
	return err
}

func (l *lightClient) get(ctx context.Context) error {
	_, err := l.client.Get(ctx, "/light")
	return err
}

func (l *lightClient) probe(context.Context) error {
	response, err := l.probes.Get(l.url + "/livez")
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d", response.StatusCode)
	}
	return nil
}

// Returns the member's status once the cluster has applied all that it was given.
func (l *lightClient) settledStatus() *clientv3.StatusResponse {
	for began := time.Now(); withDeadline(*deadline, l.update) != nil && time.Since(began) < patience; {
		time.Sleep(lightInterval)
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	status, err := l.client.Status(ctx, l.url)
	loads.Must(err)
	return status
}
