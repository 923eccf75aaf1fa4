package main

import (
	"testing"
	"time"
)

func TestEveryCallVariantFillsEveryRow(t *testing.T) {
	for _, v := range callVariants {
		t.Run(v.String(), func(t *testing.T) {
			t.Parallel()
			all := plan{Library: v.library, Sealed: v.sealed, Size: minSize, Quiet: time.Second, Calls: callPlan{Broadcasts: 2, Queries: 2, Burst: 8}}
			pair := plan{Library: v.library, Sealed: v.sealed, Size: 2, Calls: callPlan{Singles: 3}}
			if v.library == nameSerf {
				pair.Library = nameMemberlist
			}
			results := samples{}
			for _, p := range []plan{all, pair} {
				got, err := runCluster(p)
				if err != nil {
					t.Fatal(err)
				}
				results.merge(got)
			}
			for _, r := range callRows {
				if s := results[r.metric]; s.isEmpty() || s.Late > 0 && v.library != nameSerf {
					t.Errorf("%s: %+v", r.label, s)
				}
			}
			if share := results[burstShare].median(); share > 1 || share < 1 && v.library != nameSerf {
				t.Errorf("the share of the burst that has arrived is %v", share)
			}
		})
	}
}
