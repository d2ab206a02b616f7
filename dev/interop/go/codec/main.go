// Command codec is the Go side of the tests of docs/migration/go-encoding.md.
//
//	codec write HANDLE SAMPLE    prints the encoded sample
//	codec check HANDLE SAMPLE    fails unless standard input decodes to the sample
//	codec echo HANDLE SAMPLE     decodes standard input into the sample's types, and prints it
//
// The handle "json" selects encoding/json.
package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"log"
	"math"
	"os"
	"reflect"
	"time"

	old "github.com/hashicorp/go-msgpack/codec"
	"github.com/hashicorp/go-msgpack/v2/codec"
)

// A typeByte is written directly, without the encoder.
type typeByte byte

const setItem typeByte = 1

type Header struct{ LastIndex uint64 }

type Item struct {
	Key      string
	Value    []byte
	Flags    uint64
	Modified time.Time
}

type Values struct {
	Header
	Strings []string `json:"strings"`
	Bytes   [][]byte
	Ints    []int64
	Floats  []float64
	Times   []time.Time
	Lists   [][]bool
	ByName  []map[string]int8
	ByID    map[uint64]string
	Millis  int64
	Pointer *Item
	Omitted string `codec:",omitempty"`
}

type JSONValues struct {
	Ints    []int64
	Flags   uint64
	Floats  []float64
	Strings []string
	Value   []byte
	Time    time.Time
	Nil     []int
}

func unix(seconds, nanoseconds int64) time.Time { return time.Unix(seconds, nanoseconds).UTC() }

func filled(size int) []byte { return bytes.Repeat([]byte{0xff}, size) }

var item = Item{"\xff", []byte{0x1f, 0x8b, 0xff, 0, 0xc3}, math.MaxUint64, unix(1.7e9, 123456789)}

var samples = map[string][]any{
	"command":  {setItem, item},
	"snapshot": {Header{1 << 40}, setItem, item, setItem, Item{}, setItem, Item{Key: "\xfe", Value: []byte{0}}},
	"floats":   {map[string]any{"memory": float64(1 << 28), "list": []any{0.0, 0.5, true, nil, "é", map[string]any{"n": -3.0}}}},
	"strings":  {[]map[string]string{}},
	"times":    {[]time.Time{}},
	"json": {JSONValues{
		Ints:    []int64{0, -1, 1<<53 - 1, 1<<53 + 1, math.MinInt64, math.MaxInt64},
		Flags:   math.MaxUint64,
		Floats:  []float64{7, 2, 0.30000000000000004, 1234567890123456.5, 1e20, 1e300, 1e-7},
		Strings: []string{`\`, `":9007199254740993,"`, "9007199254740993", `\ud800`, "<é😀\u2028"},
		Value:   item.Value,
		Time:    item.Modified,
	}},
	"values": {Values{
		Header:  Header{7},
		Strings: []string{"", "\ufeffé😀"},
		Bytes:   [][]byte{nil, filled(0), filled(15), filled(16), filled(65535), filled(65536)},
		Ints:    []int64{0, -1, 1 << 32, 1<<53 + 1, math.MinInt64, math.MaxInt64},
		Floats:  []float64{0.5, 3, 1 << 40, 1e300},
		Times:   []time.Time{{}, unix(1, 0), unix(1, 5e6), unix(-1, 999999999), unix(1<<35, 1)},
		Lists:   [][]bool{nil, {}, {true}, make([]bool, 16)},
		ByName:  []map[string]int8{nil, {}, {"__proto__": 1, "\xff": 2, "\xfe": 3, "4": 4, "": 5}},
		ByID:    map[uint64]string{1: "a", math.MaxUint64: "b"},
		Millis:  1.7e12,
	}},
}

func open(name string, r io.Reader, w io.Writer) (encode, decode func(any) error) {
	if name == "json" {
		return json.NewEncoder(w).Encode, json.NewDecoder(r).Decode
	}
	if name == "v0.5" {
		handle := &old.MsgpackHandle{}
		return old.NewEncoder(w, handle).Encode, old.NewDecoder(r, handle).Decode
	}
	handle := &codec.MsgpackHandle{WriteExt: name == "WriteExt"}
	handle.TimeNotBuiltin = name == "TimeNotBuiltin"
	return codec.NewEncoder(w, handle).Encode, codec.NewDecoder(r, handle).Decode
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func write(handle string, sample []any, w io.Writer) {
	encode, _ := open(handle, &bytes.Buffer{}, w)
	for _, value := range sample {
		if b, ok := value.(typeByte); ok {
			_, err := w.Write([]byte{byte(b)})
			must(err)
		} else {
			must(encode(value))
		}
	}
}

// read decodes values of the same types as the sample's.
func read(handle string, sample []any, r *bufio.Reader) (values []any) {
	_, decode := open(handle, r, io.Discard)
	for _, like := range sample {
		if _, ok := like.(typeByte); ok {
			b, err := r.ReadByte()
			must(err)
			values = append(values, typeByte(b))
		} else {
			value := reflect.New(reflect.TypeOf(like))
			must(decode(value.Interface()))
			values = append(values, value.Elem().Interface())
		}
	}
	if _, err := r.ReadByte(); err != io.EOF {
		log.Fatal("the input continues after the last value")
	}
	return values
}

func main() {
	handle, sample := os.Args[2], samples[os.Args[3]]
	if os.Args[1] == "write" {
		write(handle, sample, os.Stdout)
		return
	}
	if os.Args[1] == "echo" {
		write(handle, read(handle, sample, bufio.NewReader(os.Stdin)), os.Stdout)
		return
	}
	// Compare with Go's own round trip, in which v0.5 turns empty bytes into nil.
	var own bytes.Buffer
	write(handle, sample, &own)
	want := read(handle, sample, bufio.NewReader(&own))
	if got := read(handle, sample, bufio.NewReader(os.Stdin)); !reflect.DeepEqual(got, want) {
		log.Fatalf("expected %.40q, got %.40q", want, got)
	}
}
