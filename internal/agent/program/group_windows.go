package program

import (
	"os/exec"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"

	"github.com/hearsay-gossip/hearsay/internal/agent/proc"
)

// group is the job of a program. Windows kills its processes when the agent closes the handle, or ends.
type group struct {
	leader *exec.Cmd
	job    windows.Handle
}

// startGroup starts a command, and adds it to a job. Ctrl+C does not reach it, so it can finish while the agent leaves.
func startGroup(command *exec.Cmd) (_ group, exited <-chan struct{}, _ error) {
	job, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return group{}, nil, err
	}
	var limits windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION
	limits.BasicLimitInformation.LimitFlags = windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE | windows.JOB_OBJECT_LIMIT_BREAKAWAY_OK
	_, err = windows.SetInformationJobObject(job, windows.JobObjectExtendedLimitInformation, uintptr(unsafe.Pointer(&limits)), uint32(unsafe.Sizeof(limits)))
	if err == nil {
		command.SysProcAttr = &syscall.SysProcAttr{CreationFlags: windows.CREATE_NEW_PROCESS_GROUP}
		exited, err = proc.Start(command)
	}
	if err != nil {
		_ = windows.CloseHandle(job)
		return group{}, nil, err
	}
	// This fails if the process has already ended.
	_ = command.Process.WithHandle(func(process uintptr) { _ = windows.AssignProcessToJobObject(job, windows.Handle(process)) })
	return group{command, job}, exited, nil
}

// terminate sends Ctrl+Break. An agent without a console cannot, and kills the processes.
func (g group) terminate() {
	if windows.GenerateConsoleCtrlEvent(windows.CTRL_BREAK_EVENT, uint32(g.leader.Process.Pid)) != nil {
		g.kill()
	}
}

func (g group) kill() {
	_ = windows.TerminateJobObject(g.job, 1) // remaining has the result
	_ = g.leader.Process.Kill()              // it fails after the end
}

// remaining returns the first of the processes that have not ended.
func (g group) remaining() (all []survivor) {
	var list struct { // JOBOBJECT_BASIC_PROCESS_ID_LIST
		_, count uint32
		ids      [maxNamedSurvivors]uintptr
	}
	var pinner runtime.Pinner // the address is passed as a number
	pinner.Pin(&list)
	defer pinner.Unpin()
	// If there are more, this fills the list and fails.
	_ = windows.QueryInformationJobObject(g.job, windows.JobObjectBasicProcessIdList, uintptr(unsafe.Pointer(&list)), uint32(unsafe.Sizeof(list)), nil)
	for _, id := range list.ids[:min(list.count, maxNamedSurvivors)] {
		all = append(all, survivor{target: int(id)})
	}
	return all
}

// release is called once, when no process remains.
func (g group) release() { _ = windows.CloseHandle(g.job) }
