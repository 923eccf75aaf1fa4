package clusterstate_test

import (
	"bytes"
	"context"
	"fmt"

	"github.com/hearsay-gossip/hearsay/clusterstate"
	appv1 "github.com/hearsay-gossip/hearsay/clusterstate/internal/testschema/gen/after"
)

// A backup undoes a mistaken removal.
func ExampleStore_Import() {
	ctx := context.Background()
	node, store := startMember("")
	defer node.Close()
	control := appv1.NewControlState(store)
	check(control.Flags.Set("checkout", true))

	var saved bytes.Buffer
	err := store.WriteBackup(&saved)
	check(err)
	check(control.Flags.Remove("checkout"))

	result, err := store.Import(ctx, &saved, clusterstate.ImportOptions{Replace: true})
	check(err)
	enabled, _ := control.Flags.Get("checkout")
	fmt.Println(result.Added, enabled)
	// Output: 1 true
}
