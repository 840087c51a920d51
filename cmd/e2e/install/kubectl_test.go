package install

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"mvdan.cc/sh/v3/interp"
	"mvdan.cc/sh/v3/syntax"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

// kubernetes runs the commands of the manual in an operator's shell. It stands in for kubectl and for the StatefulSet
// controller, with the policy Parallel and without the feature gate MaxUnavailableStatefulSet. A pod that is not
// running represents one that keeps crashing until it is replaced.
type kubernetes struct {
	*pods
	shell       *interp.Runner
	literals    map[string]string         // The values in the secret seqd-archive, by key.
	maintenance map[string]maintenancePod // By name.

	scaledDown bool // The StatefulSet has no replicas.
	onDelete   bool // The update strategy is OnDelete.
	lostQuorum bool // A pod was deleted while another one was down.
}

type maintenancePod struct {
	*machine
	spec podSpec
}

// newKubernetes installs three pods with the sequence orders. The shell's directory has copies of the manifests.
func newKubernetes(t *testing.T) *kubernetes {
	t.Helper()

	k := &kubernetes{pods: newPods(t, 3), literals: map[string]string{}, maintenance: map[string]maintenancePod{}}
	k.secrets()
	k.scaledDown = true

	dir := t.TempDir()
	must.OK(t, os.CopyFS(dir, os.DirFS(filepath.Join(repository(t), "examples/kubernetes"))))

	var err error
	k.shell, err = interp.New(interp.Dir(dir), interp.ExecHandlers(k.dispatch))
	must.OK(t, err)

	k.follow(k.code("Installing", 3) + k.code("Installing", 4))
	return k
}

// enter runs a script, and stops at the first error. It returns the output, and reports whether there was no error.
func (k *kubernetes) enter(script string) (output string, ok bool) {
	k.t.Helper()

	parsed, err := syntax.NewParser().Parse(strings.NewReader(script), "")
	must.OK(k.t, err)

	out, err := os.Create(filepath.Join(k.t.TempDir(), "output")) // The commands of a pipeline write concurrently.
	must.OK(k.t, err)
	defer out.Close()
	must.OK(k.t, interp.StdIO(nil, out, out)(k.shell))

	ok = true
	for _, statement := range parsed.Stmts {
		if err := k.shell.Run(k.t.Context(), statement); err != nil {
			fmt.Fprintln(out, err)
			ok = false
			break
		}
	}

	text, err := os.ReadFile(out.Name())
	must.OK(k.t, err)
	return string(text), ok
}

// dispatch runs kubectl in this process, and the seqd under test in place of an installed one.
func (k *kubernetes) dispatch(next interp.ExecHandlerFunc) interp.ExecHandlerFunc {
	return func(ctx context.Context, args []string) error {
		switch args[0] {
		case "kubectl":
			return k.kubectl(interp.HandlerCtx(ctx), args[1:])
		case "seqd":
			args[0] = seqdserver.BinaryForTest(k.t)
		}

		return next(ctx, args)
	}
}

// kubectl runs one command. One that would time out fails at once.
func (k *kubernetes) kubectl(h interp.HandlerContext, args []string) error {
	line := strings.Join(args, " ")
	if args[0] == "exec" {
		return k.execute(h, args[1:])
	}
	if literals, ok := strings.CutPrefix(line, "create secret generic seqd-archive --from-literal="); ok {
		for literal := range strings.SplitSeq(literals, " --from-literal=") {
			key, value, _ := strings.Cut(literal, "=")
			k.setSecret(key, value)
		}
		return nil
	}
	if patch, ok := strings.CutPrefix(line, "patch secret seqd-archive -p "); ok {
		return k.patchSecret(patch)
	}
	if pods, ok := strings.CutSuffix(line, " --for=condition=Ready --timeout=10s"); ok {
		return k.checkReady(strings.Split(pods, " pod/")[1:])
	}

	switch line {
	case "rollout status statefulset/seqd --timeout=10m",
		"wait statefulset/seqd --for=jsonpath={.status.readyReplicas}=3 --timeout=10m":
		if len(k.running) < 3 {
			return interp.ExitStatus(1)
		}
		k.awaitReady()
	case "wait statefulset/seqd --for=jsonpath={.status.replicas}=3 --timeout=10m",
		"wait pod -l app.kubernetes.io/name=seqd --for=jsonpath={.status.phase}=Running --timeout=10m":
	case "apply -f seqd.yaml":
		k.apply()
	case "rollout restart statefulset/seqd":
		k.revision++
		k.rollOut()
	case `patch statefulset/seqd -p {"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null}}}`:
		k.onDelete = true
	case `patch statefulset/seqd -p {"spec":{"updateStrategy":{"type":"RollingUpdate"}}}`:
		k.onDelete = false
		k.rollOut()
	case "delete pod seqd-0":
		k.deletePod(0)
	case "delete pod seqd-2":
		k.deletePod(2)
	case "scale statefulset/seqd --replicas=0":
		k.stopAll()
		k.scaledDown = true
	case "get pvc -l app.kubernetes.io/name=seqd -o jsonpath={.items[*].metadata.name}":
		fmt.Fprint(h.Stdout, "data-seqd-0 data-seqd-1 data-seqd-2")
	case "get pvc -l app.kubernetes.io/name=seqd --field-selector metadata.name!=data-seqd-0 " +
		"-o jsonpath={.items[*].metadata.name}":
		fmt.Fprint(h.Stdout, "data-seqd-1 data-seqd-2")
	case "apply -f -":
		return k.startMaintenance(h.Stdin)
	case "wait pod -l app.kubernetes.io/name=seqd-maintenance --for=condition=Ready --timeout=5m",
		"wait pod/seqd-backups --for=condition=Ready --timeout=10m":
	case "delete pod -l app.kubernetes.io/name=seqd-maintenance", "delete pod seqd-backups":
		clear(k.maintenance)
	default:
		return fmt.Errorf("cannot stand in for kubectl %s", line)
	}

	return nil
}

// apply takes the servers' variables from the operator's copy of the manifest, and starts or replaces the pods.
func (k *kubernetes) apply() {
	file, err := os.Open(filepath.Join(k.shell.Dir, "seqd.yaml"))
	must.OK(k.t, err)
	defer file.Close()

	objects, err := decodeObjects(file)
	must.OK(k.t, err)
	k.set = objects["StatefulSet"]
	container := &k.set.Spec.Template.Spec.Containers[0]
	k.resolve(container.Env)
	k.revision++

	switch {
	case !k.scaledDown:
		k.rollOut()
	case len(k.maintenance) > 0:
		k.t.Fatal("the servers cannot start while a maintenance pod runs")
	default:
		k.scaledDown = false
		k.startAll()
	}
}

// setSecret stores a value in the secret seqd-archive. Running pods see it in their file, but not in a variable.
func (k *kubernetes) setSecret(key, value string) {
	k.literals[key] = value
	k.writeSecret("archive/"+key, []byte(value))
}

func (k *kubernetes) patchSecret(patch string) error {
	var secret struct{ StringData map[string]string }
	if err := json.Unmarshal([]byte(patch), &secret); err != nil {
		return err
	}

	for key, value := range secret.StringData {
		k.setSecret(key, value)
	}

	return nil
}

// checkReady implements kubectl wait for pods.
func (k *kubernetes) checkReady(names []string) error {
	for _, name := range names {
		if k.running[name] == nil {
			return interp.ExitStatus(1)
		}
	}

	k.awaitReady()
	return nil
}

// resolve sets the values of the variables that refer to a secret.
func (k *kubernetes) resolve(env []variable) {
	for i, v := range env {
		if from := v.ValueFrom.SecretKeyRef; from.Name != "" {
			env[i].Value = k.literals[from.Key]
		}
	}
}

func (k *kubernetes) stopAll() { k.stop(slices.Sorted(maps.Keys(k.running))...) }

// replace deletes a pod, and creates it again from the current template.
func (k *kubernetes) replace(ordinal int) {
	name := fmt.Sprint("seqd-", ordinal)
	if k.running[name] != nil {
		k.stop(name)
	}

	k.start(name, ordinal)

	startup := k.set.Spec.Template.Spec.Containers[0].StartupProbe
	sqltest.Eventually(k.t, name+" has started", func() bool { return k.passes(name, startup) })
}

// deletePod replaces a pod, and waits until it is ready.
func (k *kubernetes) deletePod(ordinal int) {
	for other := range 3 {
		if other != ordinal && k.running[fmt.Sprint("seqd-", other)] == nil {
			k.lostQuorum = true
		}
	}

	k.replace(ordinal)

	name := fmt.Sprint("seqd-", ordinal)
	sqltest.Eventually(k.t, name+" is ready", func() bool { return k.ready(name) })
}

// rollOut replaces the outdated pods from the highest ordinal down. It never checks the pods that it has yet to reach.
func (k *kubernetes) rollOut() {
	if k.onDelete || k.scaledDown {
		return
	}

	for ordinal := 2; ordinal >= 0; ordinal-- {
		if x := k.running[fmt.Sprint("seqd-", ordinal)]; x == nil || x.revision != k.revision {
			k.deletePod(ordinal)
		}
	}
}

// startMaintenance starts the pod of a manifest, on the volume that has its name.
func (k *kubernetes) startMaintenance(in io.Reader) error {
	objects, err := decodeObjects(in)
	if err != nil {
		return err
	}

	name := objects["Pod"].Metadata.Name
	spec := objects["Pod"].Spec.podSpec
	if len(spec.Affinity.PodAntiAffinity.Required) > 0 && len(k.running) > 0 {
		return fmt.Errorf("the pod %s cannot start while a server runs", name)
	}

	container := spec.Containers[0]
	k.resolve(container.Env)

	mounts := []mount{{k.claim(name), container.VolumeMounts[0].Path}}
	for _, v := range container.VolumeMounts[1:] {
		mounts = append(mounts, mount{k.volume(v.Name), v.Path})
	}

	k.maintenance[name] = maintenancePod{newMachine(k.t, k.image.root, k.lab.Prefix(0), mounts...), spec}
	return nil
}

// execute implements kubectl exec [-i] POD -- COMMAND.
func (k *kubernetes) execute(h interp.HandlerContext, args []string) error {
	var stdin io.Reader
	if args[0] == "-i" {
		stdin = h.Stdin
		args = args[1:]
	}

	name := args[0]
	var cmd *exec.Cmd
	if m, ok := k.maintenance[name]; ok {
		container := m.spec.Containers[0]
		inWorkingDir := []string{"sh", "-c", `cd "$0" && exec "$@"`, container.WorkingDir}
		cmd = m.command(m.spec.SecurityContext.RunAsUser, append(inWorkingDir, args[2:]...)...)
		cmd.Env = slices.Clone(k.image.Env)
		for _, v := range container.Env {
			cmd.Env = append(cmd.Env, v.Name+"="+v.Value)
		}
	} else if k.running[name] != nil {
		cmd = k.command(name, args[2:]...)
	} else {
		return fmt.Errorf("there is no pod %s", name)
	}

	cmd.Stdin = stdin
	cmd.Stdout = h.Stdout
	cmd.Stderr = h.Stderr

	err := cmd.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return interp.ExitStatus(exit.ExitCode())
	}

	return err
}
