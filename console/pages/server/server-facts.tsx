/** Shows the server's health: disk, memory, event loop delay, connections and backups. */
import { Facts, Loaded, Section } from "../../parts/layout.tsx";
import { Distance } from "../../parts/time.tsx";
import { useAnswer } from "../../state/poll.ts";
import { may } from "../../state/session.ts";
import { count, duration, plural, size } from "../../text/figures.ts";

const listeners: Readonly<Record<string, string>> = {
  grpc: "gRPC",
  http: "HTTP",
  resp: "RESP",
  mongo: "MongoDB",
};

export function ServerFacts({ title }: { readonly title: string }) {
  const poll = useAnswer("getServer", {}, 10_000);
  const { value: stats } = useAnswer("getStats", {}, 10_000);
  if (!may("getServer")) return null;
  return (
    <Section title={title}>
      <Loaded poll={poll}>
        {({ disk, memory, eventLoopDelay: delay, logSync, connections, uptimeMs, ...backups }) => {
          const open = Object.entries(connections).filter(([, value]) => value > 0);
          const used = stats && `${size(stats.storeBytesOnDisk + stats.logBytes)} used`;
          return (
            <Facts
              facts={[
                ["Disk", [used, disk && `${size(disk.freeBytes)} free`].filter(Boolean).join(", ")],
                [
                  "Log",
                  stats && `${plural(stats.logSegments, "segment")}, ${size(stats.logBytes)}`,
                ],
                [
                  "Disk sync",
                  logSync && `${duration(logSync.p50Ms)}, p99 ${duration(logSync.p99Ms)}`,
                ],
                ["Memory", `${size(memory.residentBytes)} of ${size(memory.totalBytes)}`],
                ["Event loop delay", `${duration(delay.meanMs)}, at most ${duration(delay.maxMs)}`],
                [
                  "Connections",
                  open
                    .map(([name, value]) => `${count(value)} ${listeners[name] ?? name}`)
                    .join(", "),
                ],
                ["Last backup", backups.lastBackupAt && <Distance at={backups.lastBackupAt} />],
                ["Backup error", backups.backupFailure],
                ["Uptime", duration(uptimeMs)],
              ]}
            />
          );
        }}
      </Loaded>
    </Section>
  );
}
