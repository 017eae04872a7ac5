package main

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// printAffected names the parts to run after a change to some files or directories.
func printAffected(w io.Writer, root string, files []string) error {
	if len(files) == 0 {
		fmt.Fprintln(w, "No file has changed.")
		return nil
	}
	jobs, err := readJobs(root)
	if err != nil {
		return err
	}
	tr, err := readTree(root, jobs)
	if err != nil {
		return err
	}
	affected := map[string]bool{}
	var unknown, plain, withK3s []string
	for _, file := range files {
		names := tr.partsFor(filepath.Clean(file))
		if len(names) == 0 {
			unknown = append(unknown, file)
		}
		for _, name := range names {
			affected[name] = true
		}
	}
	for _, p := range tr.parts {
		switch {
		case !affected[p.name]:
		case strings.Contains(p.call, "$k3s"):
			withK3s = append(withK3s, p.name)
		default:
			plain = append(plain, p.name)
		}
	}
	if len(unknown) > 0 {
		fmt.Fprintf(w, "No part is known for:\n  %s\n", strings.Join(unknown, "\n  "))
	}
	if len(plain) > 0 {
		fmt.Fprintf(w, "Run as root:\n  make check PART='%s'\n", strings.Join(plain, " "))
	}
	if len(withK3s) > 0 {
		fmt.Fprintf(w, "Run as root, if you have a real K3s:\n  make check K3S_BIN=/usr/local/bin/k3s PART='%s'\n", strings.Join(withK3s, " "))
	}
	return nil
}

// tree has the parts, and who imports each directory.
type tree struct {
	root                     string
	parts                    []job
	importers, testImporters map[string][]string
}

func readTree(root string, jobs []job) (tree, error) {
	tr := tree{root: root, importers: map[string][]string{}, testImporters: map[string][]string{}}
	tr.parts = slices.DeleteFunc(slices.Clone(jobs), func(j job) bool { return j.isGate })
	const format = `{{.ImportPath}};{{join .Imports " "}};{{join .TestImports " "}} {{join .XTestImports " "}}`
	cmd := exec.Command("go", "list", "-e", "-f", format, "./...")
	cmd.Dir, cmd.Stderr = root, os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return tr, fmt.Errorf("go list: %w", err)
	}
	for line := range strings.Lines(string(out)) {
		columns := strings.Split(line, ";")
		importer := strings.TrimPrefix(columns[0], "suffrage/")
		for i, importers := range []map[string][]string{tr.importers, tr.testImporters} {
			for _, pkg := range strings.Fields(columns[i+1]) {
				if dir, ours := strings.CutPrefix(pkg, "suffrage/"); ours {
					importers[dir] = append(importers[dir], importer)
				}
			}
		}
	}
	return tr, nil
}

// partsFor returns the names of the parts for one file or directory, which may have been deleted.
func (tr tree) partsFor(file string) []string {
	info, err := os.Stat(filepath.Join(tr.root, file))
	dir := filepath.Dir(file)
	if err == nil && info.IsDir() {
		dir = file
	}
	dir, _, isTestData := strings.Cut(dir, "/testdata")
	isTestCode := strings.HasSuffix(file, "_test.go")
	if isTestCode && err == nil {
		if tests := testsOf(tr.root, file); len(tests) > 0 {
			return tr.partsWhere(func(p job) bool { return slices.ContainsFunc(tests, p.runs) })
		}
	}
	switch {
	case isTestCode || isTestData:
		return tr.partsThatTest(dir)
	case isLab(file) && slices.Contains([]string{".life", ".sh"}, filepath.Ext(file)):
		return tr.partsWhere(func(p job) bool { return strings.Contains(p.recipes, file) })
	}
	return tr.partsForDirectory(dir, map[string]bool{})
}

// partsForDirectory follows the imports upwards, until it meets a heading. It cannot go on to the top: every lab runs
// the whole program, so every change would affect all parts.
func (tr tree) partsForDirectory(dir string, seen map[string]bool) []string {
	if seen[dir] {
		return nil
	}
	seen[dir] = true
	names := tr.partsThatTest(dir)
	if about := tr.partsWhere(func(p job) bool { return p.isAbout(dir) }); len(about) > 0 {
		return append(names, about...)
	}
	for _, importer := range tr.importers[dir] {
		if isLab(importer) == isLab(dir) { // the labs borrow from the product, and are not about that code
			names = append(names, tr.partsForDirectory(importer, seen)...)
		}
	}
	if isLab(dir) {
		for _, suite := range tr.testImporters[dir] {
			names = append(names, tr.partsThatTest(suite)...)
		}
	}
	return names
}

func isLab(path string) bool { return strings.HasPrefix(path, "mesh-tests/") }

func (j job) isAbout(dir string) bool {
	return slices.ContainsFunc(j.about, func(pattern string) bool { return matchesPath(pattern, dir) })
}

// partsThatTest returns the parts that run a test or a fuzz target of a package.
func (tr tree) partsThatTest(dir string) []string {
	var tests []labelledTest
	isFuzzed := false
	files, _ := fs.Glob(os.DirFS(tr.root), dir+"/*_test.go") // a malformed name has no tests
	for _, file := range files {
		tests = append(tests, testsOf(tr.root, file)...)
		isFuzzed = isFuzzed || strings.Contains(readFile(filepath.Join(tr.root, file)), "\nfunc Fuzz")
	}
	return tr.partsWhere(func(p job) bool { return slices.ContainsFunc(tests, p.runs) || isFuzzed && p.name == "fuzz" })
}

func (tr tree) partsWhere(matches func(job) bool) (names []string) {
	for _, p := range tr.parts {
		if matches(p) {
			names = append(names, p.name)
		}
	}
	return names
}
