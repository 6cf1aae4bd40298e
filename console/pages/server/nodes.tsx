/** The nodes page, which shows this server and the other nodes of its cluster. */
import { callApi } from "../../api/call.ts";
import type { Cluster, Shards } from "../../api/schemas.ts";
import { Button } from "../../parts/button.tsx";
import { Dialog, openDialog } from "../../parts/dialog.tsx";
import { EmptyState, PropertyList, PageHeading, PollResult, Section } from "../../parts/layout.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { useApiPoll } from "../../state/poll.ts";
import { hasPermission, session } from "../../state/session.ts";
import { formatCount, formatDuration } from "../../text/numbers.ts";
import { ServerHealth } from "./server-health.tsx";
import { ShardTable } from "./shards.tsx";

type Node = Cluster["nodes"][number];

export function Nodes() {
  const poll = useApiPoll("getServer", {}, 10_000);
  const nodes = useApiPoll("getCluster", {}).value?.nodes ?? [];
  const status = useApiPoll("getShards", {}, 5_000).value;
  return (
    <>
      <PageHeading
        title={nodes.length > 1 ? `${nodes.length} nodes` : (session.value?.node ?? "")}
        name="Nodes"
      >
        {hasPermission("reloadSettings") && (
          <Button onClick={() => openDialog(<Reload />)}>Reload settings…</Button>
        )}
      </PageHeading>
      {nodes.length > 1 && <NodeTable nodes={nodes} status={status} />}
      <ShardTable status={status} />
      <div class="columns">
        <ServerHealth title="Machine" />
        <PollResult poll={poll}>
          {({ version, node, dataDir, addresses, settings }) => (
            <div>
              <Section title="Server">
                <PropertyList
                  facts={[
                    ["Node", node],
                    ["Version", version],
                    ["Directory", <code>{dataDir}</code>],
                    ...Object.entries(addresses).map(
                      ([name, address]) => [name, <code>{address}</code>] as const,
                    ),
                  ]}
                />
              </Section>
              <Section title="Non-default settings">
                {Object.keys(settings).length === 0 ? (
                  <EmptyState>None.</EmptyState>
                ) : (
                  <PropertyList
                    facts={Object.entries(settings).map(([name, value]) => [
                      name,
                      <code>{value}</code>,
                    ])}
                  />
                )}
              </Section>
            </div>
          )}
        </PollResult>
      </div>
    </>
  );
}

interface NodeTableProps {
  readonly nodes: readonly Node[];
  readonly status: Shards | undefined;
}

function NodeTable({ nodes, status }: NodeTableProps) {
  const { shards = [], zones = [], drainedNodes = [], replicas } = status ?? {};
  const findings = useApiPoll("getClusterBrokers", {}, 30_000).value?.findings ?? [];
  const columns: readonly (Column<Node> | false)[] = [
    { title: "Node", cell: ({ name }) => <b>{name}</b> },
    {
      title: "Role",
      cell: ({ name, role, isFull }) => (
        <span class={role === "gone" || isFull ? "bad" : undefined}>
          {role}
          {isFull && ", disk full"}
          {drainedNodes.includes(name) && ", drained"}
        </span>
      ),
    },
    zones.length > 0 && {
      title: "Zone",
      cell: ({ name }) => zones.find(({ node }) => node === name)?.zone,
    },
    replicas !== undefined && {
      title: "Shards",
      cell: ({ name }) =>
        shards
          .filter(({ holders }) => holders?.includes(name) ?? true)
          .map(({ shard }) => shard)
          .join(", "),
    },
    { title: "HTTP", kind: "wide", cell: ({ addresses }) => <code>{addresses.http}</code> },
    {
      title: "Records behind",
      kind: "number",
      cell: ({ recordsBehind }) => formatCount(recordsBehind),
    },
    { title: "Time behind", kind: "number", cell: ({ lagMs }) => formatDuration(lagMs) },
    hasPermission("transferLeadership") && {
      title: "Actions",
      kind: "action",
      cell: ({ name, role }) =>
        role === "following" && (
          <Button kind="link" onClick={() => openDialog(<Transfer to={name} />)}>
            Make leader…
          </Button>
        ),
    },
  ];
  return (
    <>
      {findings.map((finding) => (
        <p class="problem">{finding}</p>
      ))}
      <Table label="Nodes" columns={columns} rows={nodes} />
    </>
  );
}

function Transfer({ to }: { readonly to: string }) {
  const transfer = async (): Promise<string> =>
    `${(await callApi("transferLeadership", { body: { to } })).leader} is now the leader`;
  return (
    <Dialog title={`Make ${to} the leader`} action="Transfer leadership" onSubmit={transfer}>
      <p>Writes are blocked briefly, and workers reconnect.</p>
    </Dialog>
  );
}

function Reload() {
  const reload = async (): Promise<string> => {
    const { changed, needRestart } = await callApi("reloadSettings", {});
    const told =
      changed.map(({ setting, to }) => `${setting} is ${to}`).join(", ") ||
      "No setting has changed";
    return needRestart.length === 0
      ? told
      : `${told}. A restart is needed for ${needRestart.join(", ")}`;
  };
  return (
    <Dialog title="Reload settings" action="Reload" onSubmit={reload}>
      <p>The server reads its configuration file and certificates again.</p>
    </Dialog>
  );
}
