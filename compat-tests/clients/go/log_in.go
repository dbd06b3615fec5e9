// Logs in with franz-go, writes one record and reads it in a group.
//
// usage: log-in BOOTSTRAP TOPIC DIRECTORY LOGIN...
//
// A log-in is "PROTOCOL MECHANISM NAME PASSWORD"; the directory has the certificates. Prints a line for each: "ok", or why not.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func options(directory, login string) ([]kgo.Opt, error) {
	words := strings.Split(login, " ")
	protocol, mechanism, name, password := words[0], words[1], words[2], words[3]
	authority, err := os.ReadFile(filepath.Join(directory, "ca.pem"))
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(authority)
	if protocol == "SSL" {
		file := filepath.Join(directory, name+".pem")
		own, err := tls.LoadX509KeyPair(file, file)
		config.Certificates = []tls.Certificate{own}
		return []kgo.Opt{kgo.DialTLSConfig(config)}, err
	}
	mechanisms := map[string]sasl.Mechanism{
		"PLAIN":         plain.Auth{User: name, Pass: password}.AsMechanism(),
		"SCRAM-SHA-256": scram.Auth{User: name, Pass: password}.AsSha256Mechanism(),
		"SCRAM-SHA-512": scram.Auth{User: name, Pass: password}.AsSha512Mechanism(),
		"TOKEN":         scram.Auth{User: name, Pass: password, IsToken: true}.AsSha256Mechanism(),
		"OAUTHBEARER":   oauth.Auth{Token: password}.AsMechanism(),
	}
	return []kgo.Opt{kgo.DialTLSConfig(config), kgo.SASL(mechanisms[mechanism])}, nil
}

func roundTrip(bootstrap, topic, directory, login, own string) error {
	secured, err := options(directory, login)
	if err != nil {
		return err
	}
	client, err := kgo.NewClient(append(secured, kgo.SeedBrokers(bootstrap), kgo.ConsumeTopics(topic), kgo.ConsumerGroup(own))...)
	if err != nil {
		return err
	}
	defer client.Close()
	patience, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	if err := client.ProduceSync(patience, &kgo.Record{Topic: topic, Value: []byte(own)}).FirstErr(); err != nil {
		return err
	}
	for {
		fetches := client.PollFetches(patience)
		if err := fetches.Err(); err != nil {
			return err
		}
		for _, record := range fetches.Records() {
			if string(record.Value) == own {
				return client.CommitRecords(patience, record)
			}
		}
	}
}

func main() {
	for number, login := range os.Args[4:] {
		if err := roundTrip(os.Args[1], os.Args[2], os.Args[3], login, fmt.Sprint("franz-go-", number)); err != nil {
			fmt.Println(err)
		} else {
			fmt.Println("ok")
		}
	}
}
