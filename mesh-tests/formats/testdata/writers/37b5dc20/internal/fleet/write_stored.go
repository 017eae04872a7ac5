package fleet

// RecordStart writes etcd-start.json.
var RecordStart = recordStart
