package adminaddr

import (
	"net/netip"
	"testing"
)

func TestSocketsOnWindowsAreInTheFolderOfTheUser(t *testing.T) {
	const folder = "unix://C:/Users/Ann Lee/AppData/Local/hearsay/"
	for _, appData := range []string{`C:\Users\Ann Lee\AppData\Local`, `C:\Users\Ann Lee\AppData\Local\`} {
		usual := addressIn(folderInAppData(appData))
		if usual != folder+"admin.sock" {
			t.Errorf("the default address for %s is %s", appData, usual)
		}
		for gossip, name := range map[string]string{"127.0.0.1:7947": "127.0.0.1-7947.sock", "[::1]:7947": "__1-7947.sock"} {
			if got := Beside(usual, socketOn("windows", netip.MustParseAddrPort(gossip))); got != folder+name {
				t.Errorf("a service at %s has the address %s, want %s", gossip, got, folder+name)
			}
		}
	}
}
