// Package shortage says when a host is short of memory or processor time. The diagnosis and the choice of hosts share it.
//
// It judges only what the kernel has counted. The diagnosis accepts weaker signs too, if it sees that etcd suffers.
package shortage

import "suffrage/fitness"

// These are shares of the time.
const (
	// Severe pressure or steal is trouble even if no request was seen to wait.
	Severe = 0.30
	// BusyPressure of the processor explains pauses. Alone it means little: on a busy host something nearly always waits.
	BusyPressure = 0.40
	// FullyBusy stands in for BusyPressure if the kernel counts no pressure.
	FullyBusy = 0.90
)

const (
	// heavySwapping is in pages a second.
	heavySwapping = 250
	// severeThrashing is in major faults a second. It keeps a spinning disk or an SD card busy.
	severeThrashing = 100
)

// SwapsHeavily reports whether a host keeps reading pages from its swap.
func SwapsHeavily(l fitness.Load) bool { return l.SwapIns >= heavySwapping }

// IsMemoryFull reports whether nearly all memory is in use. A load has that share only then.
func IsMemoryFull(l fitness.Load) bool { return l.MemoryUsed > 0 }

// Thrashes reports whether programs keep waiting for pages that the kernel has just dropped.
func Thrashes(l fitness.Load) bool { return l.MajorFaults > 0 }

// CountsNoPressure reports whether the kernel lacks the counters of pressure.
func CountsNoPressure(l fitness.Load) bool { return l.Busy > 0 }

// IsMemoryScarce reports whether the whole host has too little memory. Pressure does not tell that: one pod at its own limit
// causes it too.
func IsMemoryScarce(l fitness.Load) bool { return SwapsHeavily(l) || Thrashes(l) || IsMemoryFull(l) }

// OfMemory reports whether a host lacks memory so badly that no other evidence is needed.
func OfMemory(l fitness.Load) bool {
	// It does not matter whom the kernel has chosen. The next one may be etcd.
	if l.OOMKills > 0 {
		return true
	}

	// Without pressure, only the rate tells how severe it is.
	if CountsNoPressure(l) && l.MajorFaults >= severeThrashing {
		return true
	}

	return IsMemoryScarce(l) && l.Memory >= Severe
}

// ThreatensEtcd reports whether an etcd on a host would lack memory. Without one, nothing shows whether thrashing hurts.
func ThreatensEtcd(l fitness.Load) bool { return OfMemory(l) || Thrashes(l) }

// OfProcessor reports whether a hypervisor keeps so much of the processor time that no other evidence is needed.
func OfProcessor(steal float64) bool { return steal >= Severe }

// IsOverloaded reports whether a load would explain that etcd has to wait.
func IsOverloaded(l fitness.Load) bool {
	isBusy := l.CPU >= BusyPressure || l.Busy >= FullyBusy
	waits := max(l.Memory, l.IO, l.Queued, l.Throttled) >= Severe
	return isBusy || waits || SwapsHeavily(l)
}
