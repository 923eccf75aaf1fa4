package proc

import (
	"bytes"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Session returns the processes of a session that a child has begun, as far as /proc shows them. It reaps the zombies among
// them that this process has adopted.
func Session(session int) (members []Process) {
	_, hasChildren := firstZombie()
	if !hasChildren && isAdopting.Load() {
		return nil // no descendant is left, which is the usual end of a program
	}
	for _, pid := range allIDs() {
		if own, err := unix.Getsid(pid); err != nil || own != session {
			continue
		}
		p, ok := read(pid)
		if isReaped := p.HasEnded && p.Parent == os.Getpid() && reap(pid); ok && !isReaped && p.Session == session {
			members = append(members, p)
		}
	}
	return members
}

// DescendantsOutside returns the running descendants of this process that are not in a process group.
func DescendantsOutside(group int) (pids []int) {
	if _, hasChildren := firstZombie(); !hasChildren {
		return nil // the usual handover of a lock does not wait for a search
	}
	byParent := map[int][]Process{}
	for _, pid := range allIDs() {
		if p, ok := read(pid); ok {
			byParent[p.Parent] = append(byParent[p.Parent], p)
		}
	}
	for parents := []int{os.Getpid()}; len(parents) > 0; parents = parents[1:] {
		for _, p := range byParent[parents[0]] {
			parents = append(parents, p.ID)
			if p.Group != group && !p.HasEnded {
				pids = append(pids, p.ID)
			}
		}
		delete(byParent, parents[0])
	}
	return pids
}

// Strays returns the running orphans that [ReapOrphans] has adopted, except for those in the session of this process or
// of a running command.
func Strays() (strays []Process) {
	if !isReaping.Load() {
		return nil
	}
	if _, hasChildren := firstZombie(); !hasChildren {
		return nil
	}
	own, _ := unix.Getsid(0) // it cannot fail for this process
	for _, pid := range allIDs() {
		p, ok := read(pid)
		if !ok || p.HasEnded || p.Parent != os.Getpid() || p.Session == own {
			continue
		}
		if _, hasCommand := children.commands.Load(p.Session); !hasCommand {
			strays = append(strays, p)
		}
	}
	return strays
}

// hasTable reports whether /proc belongs to the PID namespace of this process.
func hasTable() bool {
	self, _ := os.Readlink("/proc/self")
	return self == strconv.Itoa(os.Getpid())
}

func allIDs() (pids []int) {
	if !hasTable() {
		return nil
	}
	entries, _ := os.ReadDir("/proc") // a part of them still helps
	for _, entry := range entries {
		if pid, err := strconv.Atoi(entry.Name()); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

func read(pid int) (p Process, ok bool) {
	const state, parent, group, session, threads = 0, 1, 2, 3, 17 // the fields after the name, which can have any character

	stat, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat") // it may have ended
	nameEnd := bytes.LastIndexByte(stat, ')')
	fields := strings.Fields(string(stat[nameEnd+1:]))
	if len(fields) <= threads {
		return p, false
	}
	p.ID, p.Name = pid, string(stat[bytes.IndexByte(stat, '(')+1:nameEnd])
	p.Session, _ = strconv.Atoi(fields[session])
	p.Parent, _ = strconv.Atoi(fields[parent])
	p.Group, _ = strconv.Atoi(fields[group])
	p.HasEnded = fields[state] == "Z" && fields[threads] == "1" // the state is only that of the first thread
	return p, p.Group >= 0                                      // it is -1 while the process is being reaped
}
