// Keeps the logs of this process's clusters within reach, so that a failing test can be reported with them.
const clusters = new Map();

export function watchLogs(cluster) {
  clusters.set(cluster, { read: () => cluster.logs(), stoppedAt: Infinity });
}

// Called before the cluster's directory is removed.
export function keepLogs(cluster) {
  const text = cluster.logs();
  clusters.set(cluster, { read: () => text, stoppedAt: Date.now() });
}

// Returns the end of the logs of every cluster that has run since the given time.
export const logsSince = (ms) => [...clusters.values()].filter((c) => c.stoppedAt >= ms).map((c) => c.read()).join('\n');
