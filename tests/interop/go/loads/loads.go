// Package loads has what the benchmark's load generators share: the client, schedules, latencies and the output.
package loads

import (
	"crypto/tls"
	"encoding/json"
	"flag"
	"log"
	"os"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

var (
	caFile   = flag.String("cacert", "", "the CA of the members; without it, the client does not use TLS")
	certFile = flag.String("cert", "", "the client's certificate, whose common name is the user")
	keyFile  = flag.String("key", "", "the key of that certificate")

	rootCertFile = flag.String("root-cert", "", "the certificate of the user root")
	rootKeyFile  = flag.String("root-key", "", "the key of that certificate")
)

// Connect returns Go's client in its default configuration, with TLS if the flags name certificates.
func Connect(endpoints []string, options ...grpc.DialOption) *clientv3.Client {
	return connect(endpoints, *certFile, *keyFile, options)
}

// ConnectAsRoot returns a client for the calls that only root may make.
func ConnectAsRoot(endpoints []string) *clientv3.Client {
	return connect(endpoints, *rootCertFile, *rootKeyFile, nil)
}

func connect(endpoints []string, certFile, keyFile string, options []grpc.DialOption) *clientv3.Client {
	config := clientv3.Config{Endpoints: endpoints, DialOptions: options, Logger: zap.NewNop()}
	if *caFile != "" {
		config.TLS = tlsConfig(certFile, keyFile)
	}
	client, err := clientv3.New(config)
	Must(err)
	return client
}

// TLS returns the user's settings, for a connection without etcd's client. The files are read only once.
func TLS() *tls.Config {
	pair, err := tls.LoadX509KeyPair(*certFile, *keyFile)
	Must(err)
	return &tls.Config{RootCAs: tlsConfig(*certFile, *keyFile).RootCAs, Certificates: []tls.Certificate{pair}}
}

func tlsConfig(certFile, keyFile string) *tls.Config {
	config, err := transport.TLSInfo{TrustedCAFile: *caFile, CertFile: certFile, KeyFile: keyFile}.ClientConfig()
	Must(err)
	return config
}

// Latencies count from when a call was due, however slow the server is.
type Latencies struct {
	mutex sync.Mutex
	ms    []float64
}

func (l *Latencies) Add(due time.Time) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.ms = append(l.ms, MsSince(due))
}

// Take returns the median and the 99th percentile of the latencies since the last call.
func (l *Latencies) Take() (p50, p99 float64) {
	l.mutex.Lock()
	ms := l.ms
	l.ms = nil
	l.mutex.Unlock()
	if len(ms) == 0 {
		log.Fatal("no call of one kind ended in a whole period")
	}
	slices.Sort(ms)
	return ms[len(ms)/2], ms[len(ms)*99/100]
}

// Every begins each call on schedule, even if the one before it has not ended.
func Every(first time.Time, interval time.Duration, call func(count int, due time.Time)) {
	for count := 0; ; count++ {
		due := first.Add(time.Duration(count) * interval)
		time.Sleep(time.Until(due))
		go call(count, due)
	}
}

// Each does the work for the numbers below count, with so many callers at a time, and waits for all.
func Each(count, callers int, work func(number int)) {
	var group sync.WaitGroup
	for caller := range callers {
		group.Go(func() {
			for number := caller; number < count; number += callers {
				work(number)
			}
		})
	}
	group.Wait()
}

// Print writes one line of JSON.
func Print(report any) {
	Must(json.NewEncoder(os.Stdout).Encode(report))
}

func MsSince(then time.Time) float64 {
	return time.Since(then).Seconds() * 1000
}

func Must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
