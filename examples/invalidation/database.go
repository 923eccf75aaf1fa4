package main

import (
	"context"
	"fmt"
	"sync"
)

// memoryDatabase stands for a database server.
type memoryDatabase struct{ profiles sync.Map }

func (db *memoryDatabase) load(_ context.Context, user string) (string, error) {
	profile, ok := db.profiles.Load(user)
	if !ok {
		return "", fmt.Errorf("there is no user %q", user)
	}
	return profile.(string), nil
}

func (db *memoryDatabase) store(_ context.Context, user, profile string) error {
	db.profiles.Store(user, profile)
	return nil
}
