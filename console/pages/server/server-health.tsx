/** Shows the server's health: disk, memory, event loop delay, connections and backups. */
import type { Server } from "../../api/schemas.ts";
import { PropertyList, PollResult, Section } from "../../parts/layout.tsx";
import { RelativeTime } from "../../parts/time.tsx";
import { useApiPoll } from "../../state/poll.ts";
import { hasPermission } from "../../state/session.ts";
import { formatCount, formatDuration, plural, formatBytes } from "../../text/numbers.ts";
import { Stalls } from "./stalls.tsx";
import { UnusedSpace } from "./unused-space.tsx";

function describeContinuousBackup(backup: Server["continuousBackup"]): string | undefined {
  if (backup === undefined) return undefined;
  const { url, unsentMs } = backup;
  return `${url}, ${unsentMs === 0 ? "up to date" : `${formatDuration(unsentMs)} behind`}`;
}

const listeners: Readonly<Record<string, string>> = {
  grpc: "gRPC",
  http: "HTTP",
  resp: "RESP",
  mongo: "MongoDB",
};

const memoryUses: Readonly<Record<string, string>> = {
  seriesHeads: "recent points",
  eventIds: "event ids",
};
const SHOWN_BYTES_MIN = 1024 * 1024;

/** Lists the uses of memory, largest first. */
function formatMemoryUses(uses: Readonly<Record<string, number>>): string {
  return Object.entries(uses)
    .filter(([, bytes]) => bytes >= SHOWN_BYTES_MIN)
    .sort(([, a], [, b]) => b - a)
    .map(([use, bytes]) => `${formatBytes(bytes)} ${memoryUses[use] ?? use}`)
    .join(", ");
}

function memoryFacts({ budget, shards }: Server["memory"]): [string, string][] {
  const processes = shards ?? (budget ? [{ shard: 0, budget }] : []);
  return processes.flatMap(
    ({ shard, budget: { usedBytes, bytes, isUnderPressure, uses } }): [string, string][] => {
      const pressure = isUnderPressure ? ", under pressure: writes may wait" : "";
      const used = `${formatBytes(usedBytes)} of ${formatBytes(bytes)}${pressure}`;
      if (shards !== undefined)
        return [[`Shard ${shard} memory`, `${used} (${formatMemoryUses(uses)})`]];
      return [
        ["Memory budget", used],
        ["Memory use", formatMemoryUses(uses)],
      ];
    },
  );
}

export function ServerHealth({ title }: { readonly title: string }) {
  const poll = useApiPoll("getServer", {}, 10_000);
  const { value: stats } = useApiPoll("getStats", {}, 10_000);
  if (!hasPermission("getServer")) return null;
  return (
    <Section title={title}>
      <PollResult poll={poll}>
        {({ disk, memory, eventLoopDelay: delay, logSync, connections, uptimeMs, ...backups }) => {
          const open = Object.entries(connections).filter(([, value]) => value > 0);
          const used = stats && `${formatBytes(stats.storeBytesOnDisk + stats.logBytes)} used`;
          return (
            <PropertyList
              facts={[
                [
                  "Disk",
                  [used, disk && `${formatBytes(disk.freeBytes)} free`].filter(Boolean).join(", "),
                ],
                ["Unused space", hasPermission("getCompaction") && <UnusedSpace />],
                [
                  "Log",
                  stats &&
                    `${plural(stats.logSegments, "segment")}, ${formatBytes(stats.logBytes)}`,
                ],
                [
                  "Disk sync",
                  logSync &&
                    `${formatDuration(logSync.p50Ms)}, p99 ${formatDuration(logSync.p99Ms)}`,
                ],
                [
                  "Memory",
                  memory.shards === undefined &&
                    `${formatBytes(memory.residentBytes)} of ${formatBytes(memory.totalBytes)}`,
                ],
                ...memoryFacts(memory),
                [
                  "Event loop delay",
                  `${formatDuration(delay.meanMs)}, at most ${formatDuration(delay.maxMs)}`,
                ],
                [
                  "Connections",
                  open
                    .map(([name, value]) => `${formatCount(value)} ${listeners[name] ?? name}`)
                    .join(", "),
                ],
                ["Last backup", backups.lastBackupAt && <RelativeTime at={backups.lastBackupAt} />],
                ["Continuous backup", describeContinuousBackup(backups.continuousBackup)],
                ["Backup error", backups.continuousBackup?.failure ?? backups.backupFailure],
                ["Uptime", formatDuration(uptimeMs)],
              ]}
            />
          );
        }}
      </PollResult>
      <Stalls />
    </Section>
  );
}
