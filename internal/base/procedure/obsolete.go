package procedure

import "errors"

// Obsolete marks the refusal of a plan as final: an interrupted run of this procedure has nothing left to do.
func Obsolete(name string, err error) error { return obsolete{err, name} }

type obsolete struct {
	error
	name string
}

func (o obsolete) Unwrap() error { return o.error }

// RemoveObsolete forgets the procedure that err calls Obsolete, if there is one. Otherwise status would name it for
// ever. The caller holds the lock.
func (j Journal) RemoveObsolete(err error) {
	if o, ok := errors.AsType[obsolete](err); ok {
		_ = j.Remove(o.name) // the refusal matters more, and the next run tries again
	}
}

// RemoveInterrupted forgets all procedures but the one that runs. The caller holds the lock.
func (j Journal) RemoveInterrupted() (err error) {
	entries, _ := j.Interrupted() // status explains a damaged entry
	for _, entry := range entries {
		err = errors.Join(err, j.Remove(entry.Name))
	}
	return err
}
