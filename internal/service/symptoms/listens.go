package symptoms

// Listens reports whether etcd's port has accepted a ping, and has refused none since.
func (w *Watcher) Listens() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.process.seen.After(w.process.absent)
}
