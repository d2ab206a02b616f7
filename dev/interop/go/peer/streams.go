package main

import (
	"compress/gzip"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"time"

	"github.com/hashicorp/raft"
)

// tlsOptions are what a member shows and believes, in PEM.
type tlsOptions struct {
	CA   string `json:"ca"`
	Cert string `json:"cert"`
	Key  string `json:"key"`
}

// tlsLayer is the stream layer that services write around crypto/tls. The protocols that it names
// are those of a configuration that was made for HTTP and is used for Raft as well.
type tlsLayer struct {
	net.Listener
	config *tls.Config
}

func newTLSLayer(address string, o *tlsOptions) (*tlsLayer, error) {
	certificate, err := tls.X509KeyPair([]byte(o.Cert), []byte(o.Key))
	if err != nil {
		return nil, err
	}
	authorities := x509.NewCertPool()
	if !authorities.AppendCertsFromPEM([]byte(o.CA)) {
		return nil, errors.New("ca is no certificate")
	}
	config := &tls.Config{
		Certificates: []tls.Certificate{certificate},
		RootCAs:      authorities,
		ClientCAs:    authorities,
		ClientAuth:   tls.RequireAndVerifyClientCert,
		NextProtos:   []string{"h2", "http/1.1"},
	}
	listener, err := tls.Listen("tcp", address, config)
	return &tlsLayer{listener, config}, err
}

// Dial opens a connection to another member.
func (l *tlsLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return tls.DialWithDialer(&net.Dialer{Timeout: timeout}, "tcp", string(address), l.config)
}

// compressing sends snapshots compressed, between Raft and the wire. Their size stays that of the
// state, so fewer bytes come than the request says.
type compressing struct {
	*raft.NetworkTransport
	requests chan raft.RPC
}

func newCompressing(inner *raft.NetworkTransport) *compressing {
	t := &compressing{inner, make(chan raft.RPC)}
	go func() {
		for request := range inner.Consumer() {
			if request.Reader != nil {
				request.Reader = &inflater{source: request.Reader}
			}
			t.requests <- request
		}
	}()
	return t
}

// Consumer gives requests whose snapshots are as they were.
func (t *compressing) Consumer() <-chan raft.RPC { return t.requests }

// InstallSnapshot compresses the state on its way.
func (t *compressing) InstallSnapshot(id raft.ServerID, target raft.ServerAddress,
	args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	reader, writer := io.Pipe()
	go func() {
		deflater := gzip.NewWriter(writer)
		_, err := io.Copy(deflater, data)
		if err == nil {
			err = deflater.Close()
		}
		writer.CloseWithError(err)
	}()
	defer reader.Close()
	return t.NetworkTransport.InstallSnapshot(id, target, args, resp, reader)
}

// inflater reads one compressed stream, and nothing behind it.
type inflater struct {
	source io.Reader
	gzip   *gzip.Reader
}

func (r *inflater) Read(into []byte) (int, error) {
	if r.gzip == nil {
		reader, err := gzip.NewReader(r.source)
		if err != nil {
			return 0, err
		}
		reader.Multistream(false)
		r.gzip = reader
	}
	return r.gzip.Read(into)
}
