// The server of etcd, as its own main package starts it. `go install` refuses etcd's module,
// because that has replace directives.
package main

import (
	"os"

	"go.etcd.io/etcd/server/v3/etcdmain"
)

func main() {
	etcdmain.Main(os.Args)
}
