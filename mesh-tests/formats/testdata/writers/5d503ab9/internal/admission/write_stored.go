package admission

// SecretsIn returns what a copy of the CA in dir contains.
func SecretsIn(dir string) (text []byte, digest string, err error) {
	return (&Server{dir: dir}).secrets()
}
