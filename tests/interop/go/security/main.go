// Command security runs the cases of ../../security with franz-go.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func tlsConfig(authority, key string) (*tls.Config, error) {
	trusted, err := os.ReadFile(authority)
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(trusted)
	if key == "" {
		return config, err
	}
	pair, keyErr := tls.LoadX509KeyPair(key, key)
	config.Certificates = []tls.Certificate{pair}
	return config, errors.Join(err, keyErr)
}

func run(fields []string) error {
	action, address, mechanism, user, password := fields[0], fields[1], fields[2], fields[3], fields[4]
	authority, key, topic, group := fields[5], fields[6], fields[7], fields[8]
	options := []kgo.Opt{kgo.SeedBrokers(address)}
	switch mechanism {
	case "PLAIN":
		options = append(options, kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism()))
	case "SCRAM-SHA-256":
		options = append(options, kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism()))
	case "SCRAM-SHA-512":
		options = append(options, kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()))
	}
	if authority != "" {
		config, err := tlsConfig(authority, key)
		if err != nil {
			panic(err)
		}
		options = append(options, kgo.DialTLSConfig(config))
	}
	if action == "consume" {
		options = append(options, kgo.ConsumeTopics(topic), kgo.ConsumerGroup(group))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		panic(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	// A producer would retry a refused connection until its deadline.
	if err := client.Ping(ctx); err != nil {
		return err
	}
	switch action {
	case "produce":
		return client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte("book")}).FirstErr()
	case "consume":
		return client.PollRecords(ctx, 1).Err()
	default:
		_, err := kadm.NewClient(client).CreateTopic(ctx, 1, 1, nil, topic)
		return err
	}
}

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if err := run(strings.Split(lines.Text(), "\t")); err != nil {
			fmt.Println("error", strings.Join(strings.Fields(err.Error()), " "))
		} else {
			fmt.Println("ok")
		}
	}
}
