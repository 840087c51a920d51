package entrypoint

import "regexp"

var (
	// engineFile matches a file that Docker or Podman mounts from the directory of the container. Unlike the host name,
	// that directory always has the container's ID.
	engineFile = regexp.MustCompile(`containers/([0-9a-f]{12})[0-9a-f]{52}/(hostname|userdata/\.containerenv) `)
	// podDomain matches the first search domain of a pod, which begins with its namespace.
	podDomain = regexp.MustCompile(`(?m)^search ([a-z0-9-]+)\.svc\.`)
)

// execPrefix returns the words with which the user runs a command in this container, or "" if they are unknown.
func (t *translator) execPrefix() string {
	find := func(pattern *regexp.Regexp, file string) []string {
		content, _ := t.readFile(file) // An unreadable file has no match.
		return pattern.FindStringSubmatch(string(content))
	}

	if t.get("KUBERNETES_SERVICE_HOST") != "" {
		// Without the namespace, the command could reach a pod of another cluster.
		if m := find(podDomain, "/etc/resolv.conf"); m != nil && t.get("HOSTNAME") != "" {
			return "kubectl exec -n " + m[1] + " " + t.get("HOSTNAME") + " --"
		}
		return ""
	}

	switch m := find(engineFile, "/proc/self/mountinfo"); {
	case m == nil:
		return ""
	case m[2] == "hostname":
		return "docker exec " + m[1]
	default:
		return "podman exec " + m[1]
	}
}
