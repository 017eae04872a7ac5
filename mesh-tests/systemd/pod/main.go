// Command pod is the only program in the image of the tests with a whole K3s.
//
//	pod          waits, as the sandbox of a pod does
//	pod web      answers HTTP on port 8080
//	pod client   writes through the Service kubernetes and the virtual IP, and reads from the Service web
//	pod write    only writes through the Service kubernetes, on one connection
//	pod dns      looks up the Service kubernetes
//	pod secret   prints the file /secret/key
//	pod diary    adds a line to /data/starts
//	pod storage  keeps its disruption budget closed, except while its Node is cordoned
//
// The client repeats no request. A lookup has the resolver's usual two attempts. Both print a line for each request:
// when it began, its kind, how long it took, and the error if it failed.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"
)

const (
	account  = "/var/run/secrets/kubernetes.io/serviceaccount/"
	interval = 400 * time.Millisecond
	timeout  = 20 * time.Second
)

func main() {
	switch strings.Join(os.Args[1:], " ") {
	case "web":
		http.HandleFunc("/", func(http.ResponseWriter, *http.Request) {})
		go func() { log.Fatal(http.ListenAndServe(":8080", nil)) }()
	case "client":
		// Programs that use client-go keep one connection. Scripts open a new one each time.
		service := os.Getenv("KUBERNETES_SERVICE_HOST")
		go repeat("write", writer("write", service, true))
		go repeat("write-new", writer("write-new", service, false))
		if ip := os.Getenv("VIRTUAL_IP"); ip != "" {
			go repeat("virtual-ip", writer("virtual-ip", ip+":6443", false))
		}
		go repeat("service", readWeb)
	case "write":
		go repeat("write", writer("write", os.Getenv("KUBERNETES_SERVICE_HOST"), true))
	case "dns":
		go repeat("dns", lookUp)
	case "secret":
		value, err := os.ReadFile("/secret/key")
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(string(value))
	case "diary":
		earlier, _ := os.ReadFile("/data/starts") // there is none at the first start
		if err := os.WriteFile("/data/starts", fmt.Appendln(earlier, os.Getenv("HOSTNAME")), 0o644); err != nil {
			log.Fatal(err)
		}
	case "storage":
		go followCordon()
	}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	<-stop
}

func repeat(kind string, request func() error) {
	for ; ; time.Sleep(interval) {
		began, failure := time.Now(), ""
		if err := request(); err != nil {
			failure = strings.Join(strings.Fields(err.Error()), " ")
		}
		fmt.Println(began.UnixNano(), kind, time.Since(began).Nanoseconds(), failure)
	}
}

// writer returns a request that changes one key of a ConfigMap. Each has its own ConfigMap,
// because an API server slows down writers that collide.
func writer(kind, server string, keepConnection bool) func() error {
	transport := newAPITransport(keepConnection)
	name := os.Getenv("HOSTNAME") + "-" + kind
	url := "https://" + server + "/api/v1/namespaces/default/configmaps/" + name + "?fieldManager=pod"
	return func() error {
		body := fmt.Sprintf(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":%q},"data":{"at":"%d"}}`, name, time.Now().UnixNano())
		_, err := callAPI(transport, http.MethodPatch, url, "application/apply-patch+yaml", body)
		return err
	}
}

// followCordon changes the budget of the pod storage whenever its Node is cordoned or uncordoned.
func followCordon() {
	transport, api := newAPITransport(true), "https://"+os.Getenv("KUBERNETES_SERVICE_HOST")
	for applied := -1; ; time.Sleep(3 * time.Second) {
		node, err := callAPI(transport, http.MethodGet, api+"/api/v1/nodes/"+os.Getenv("NODE"), "", "")
		wanted := 1
		if strings.Contains(node, `"unschedulable":true`) {
			wanted = 0
		}
		if err != nil || wanted == applied {
			continue
		}
		const budget = "/apis/policy/v1/namespaces/default/poddisruptionbudgets/storage"
		patch := fmt.Sprintf(`{"spec":{"minAvailable":%d}}`, wanted)
		if _, err := callAPI(transport, http.MethodPatch, api+budget, "application/merge-patch+json", patch); err == nil {
			applied = wanted
		}
	}
}

func newAPITransport(keepConnection bool) *http.Transport {
	ca, err := os.ReadFile(account + "ca.crt")
	if err != nil {
		log.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	return &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: keepConnection, DisableKeepAlives: !keepConnection}
}

func callAPI(transport *http.Transport, method, url, contentType, body string) (answer string, err error) {
	token, tokenErr := os.ReadFile(account + "token")
	req, err := http.NewRequest(method, url, strings.NewReader(body))
	if err := errors.Join(tokenErr, err); err != nil {
		return "", err
	}
	req.Header.Set("Authorization", "Bearer "+string(token))
	req.Header.Set("Content-Type", contentType)
	return send(transport, req)
}

var webTransport = &http.Transport{DisableKeepAlives: true}

func readWeb() error {
	req, err := http.NewRequest(http.MethodGet, "http://"+os.Getenv("WEB"), nil)
	if err == nil {
		_, err = send(webTransport, req)
	}
	return err
}

func lookUp() error {
	_, err := net.DefaultResolver.LookupIP(context.Background(), "ip4", "kubernetes.default.svc.cluster.local.")
	return err
}

func send(transport *http.Transport, req *http.Request) (answer string, err error) {
	resp, err := (&http.Client{Transport: transport, Timeout: timeout}).Do(req)
	if err != nil {
		return "", errors.Unwrap(err) // without the URL
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode >= http.StatusMultipleChoices {
		return "", fmt.Errorf("%s: %.300s", resp.Status, body)
	}
	return string(body), err
}
