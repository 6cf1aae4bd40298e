/** Defines `cronosdb cluster`, whose subcommands manage the nodes and shards of a cluster. */
import { Command, InvalidArgumentError, Option } from "commander";
import { CronosError, toCronosError } from "../base/errors.ts";
import { RealClock } from "../ports/real-clock.ts";
import { settingNames } from "../server/config/declaration.ts";
import { readSettings } from "../server/config/read-settings.ts";
import { exitCodes } from "../server/exit-codes.ts";
import type { ShardAction } from "./cluster/remote-shards.ts";
import { addSettingFlags } from "./setting-flags.ts";

const defaultNodeUrl = "http://127.0.0.1:8080";
const urlHelp = `
<url> is the HTTP URL of any node, with credentials if the server requires them:
http://user:password@host:8080. Default: CRONOS_URL or ${defaultNodeUrl}`;

export function clusterCommand(): Command {
  return new Command("cluster")
    .description("Manage nodes and shards, or run a local test cluster")
    .exitOverride()
    .addCommand(tryCommand())
    .addCommand(statusCommand())
    .addCommand(transferCommand())
    .addCommand(verifyCommand())
    .addCommand(rebuildCommand())
    .addCommand(addCommand())
    .addCommand(drainCommand())
    .addCommand(moveCommand())
    .addCommand(replicasCommand())
    .addCommand(divideCommand())
    .addCommand(changeCommand("rebalance", "Rebalance slots over shards and shards over nodes"));
}

function addCommand(): Command {
  return changeCommand("add", "Add a shard and move its share of the slots to it")
    .option("--count <number>", "Number of shards to add", wholeNumber)
    .option("--node <node>", "Put this drained node back into service instead of adding a shard");
}

function drainCommand(): Command {
  return changeCommand("drain", "Move all slots off a shard, or leaders and replicas off a node")
    .option("--shard <number>", "Shard to drain; its slots move to the other shards", wholeNumber)
    .option("--node <node>", "Node to drain; it leads no shards until it is added again");
}

function moveCommand(): Command {
  return changeCommand("move", "Move data to a shard, or a shard to a node")
    .requiredOption("--shard <number>", "Target shard (may be new with --slots)", wholeNumber)
    .option("--slots <first-last>", "Slots to move to the shard")
    .option("--topic <name>", "Topic to move to the shard")
    .option("--partitions <first-last>", "Move only these partitions of the topic")
    .option("--bucket <name>", "Bucket to move to the shard, with all its documents")
    .option("--namespace <name>", "Namespace to move, or that of the topic or bucket")
    .option("--node <node>", "Make this node the shard's leader until the next rebalance");
}

function replicasCommand(): Command {
  return changeCommand("replicas", "Set how many nodes store each shard")
    .option("--count <number>", "Number of nodes, from 2 to 5", wholeNumber)
    .option("--all", "Store every shard on every node");
}

function divideCommand(): Command {
  return changeCommand("divide", "Divide a bucket among all shards by the hash of a key")
    .requiredOption("--bucket <name>", "Bucket to divide")
    .option("--key <fields>", "Comma-separated fields of the shard key; default: _id")
    .option("--namespace <name>", "Namespace of the bucket; default: global");
}

function changeCommand(action: ShardAction, description: string): Command {
  return remoteCommand(action)
    .description(description)
    .option("--no-wait", "Return once the change has begun; it continues in the background")
    .action(
      withErrorExit(async (given: string | undefined, { wait, ...wanted }: { wait: boolean }) => {
        const remote = await import("./cluster/remote-shards.ts");
        const url = urlOf(given);
        const change = () => remote.requestShardAction(url, action, wanted);
        const reportProblem = (problem: string): void =>
          void process.stderr.write(`Waiting: ${problem}\n`);
        const clock = new RealClock();
        const waiting = {
          read: () => remote.fetchShardsStatus(url),
          clock,
          tell: reportProblem,
          again: change,
        };
        const isTopicOrBucket = "topic" in wanted || "bucket" in wanted;
        const canFail = isTopicOrBucket || "namespace" in wanted;
        const moved = isTopicOrBucket ? remote.waitForTopicMove : remote.waitForShardMoves;
        const begun = await change();
        const status = wait ? await moved(waiting) : begun;
        process.stdout.write(`${remote.formatShardsStatus(status)}\n`);
        const isFailed = canFail && !status.isMoving && status.problem !== undefined;
        if (isFailed) throw new CronosError("UNAVAILABLE", status.problem);
      }),
    );
}

function wholeNumber(value: string): number {
  if (/^\d{1,5}$/.test(value)) return Number(value);
  throw new InvalidArgumentError("It must be a whole number.");
}

function tryCommand(): Command {
  return new Command("try")
    .description("Run a three-node test cluster on this machine until Ctrl-C")
    .addOption(portOption("grpc", "9001"))
    .addOption(portOption("http", "8081"))
    .addOption(portOption("resp", "5481"))
    .option("--cluster-name <name>", "Name of the cluster, as in cronosdb serve")
    .addHelpText("after", "\nRequires nats-server. All data is deleted on exit.")
    .exitOverride()
    .action(
      withErrorExit(async (given: Readonly<Record<string, string>>) => {
        const { runTrialCluster } = await import("./cluster/try-cluster.ts");
        const { grpcPort, httpPort, respPort, clusterName } = given;
        const ports = { grpc: Number(grpcPort), http: Number(httpPort), resp: Number(respPort) };
        const flags = clusterName === undefined ? [] : [`--cluster-name=${clusterName}`];
        await runTrialCluster((line) => void process.stdout.write(`${line}\n`), ports, flags);
      }),
    );
}

function portOption(name: string, port: string): Option {
  const text = "Port of the first node; the others use the next two";
  return new Option(`--${name}-port <number>`, text).default(port).argParser((value) => {
    if (/^\d{1,5}$/.test(value) && Number(value) > 0 && Number(value) < 65_534) return value;
    throw new InvalidArgumentError(`It cannot be ${value}.`);
  });
}

function statusCommand(): Command {
  return remoteCommand("status")
    .description("Show the leader, the replication lag of the followers, and the shards")
    .option("--json", "Print the status as JSON")
    .action(
      withErrorExit(async (url: string | undefined, { json }: { readonly json?: boolean }) => {
        const { fetchClusterAndShardStatus: readStatus, formatClusterAndShardStatus: shownStatus } =
          await import("./cluster/read-status.ts");
        const status = await readStatus(urlOf(url));
        const all = { ...status.cluster, ...status.shards };
        process.stdout.write(`${json === true ? JSON.stringify(all) : shownStatus(status)}\n`);
        const { cluster } = status;
        if (cluster && cluster.leader === undefined) throw new Error("There is no leader");
      }),
    );
}

function transferCommand(): Command {
  return remoteCommand("transfer")
    .description("Transfer leadership to another node, for example before restarting the leader")
    .option("--to <node>", "--node-id of the new leader; default: the most up-to-date follower")
    .action(
      withErrorExit(async (url: string | undefined, { to }: { readonly to?: string }) => {
        const { transferLeadership } = await import("./cluster/remote-cluster.ts");
        process.stdout.write(`${await transferLeadership(urlOf(url), to)} leads\n`);
      }),
    );
}

function verifyCommand(): Command {
  return remoteCommand("verify")
    .description("Check that all nodes have the same data, while the cluster stays online")
    .action(
      withErrorExit(async (url: string | undefined) => {
        const { verifyReplicasMatch } = await import("./cluster/remote-cluster.ts");
        const { text, isEqual } = await verifyReplicasMatch(urlOf(url));
        process.stdout.write(`${text}\n`);
        if (!isEqual) throw new Error("The nodes could not be verified as identical");
      }),
    );
}

function rebuildCommand(): Command {
  const command = new Command("rebuild")
    .description("Rebuild the cluster from one node's data after the NATS servers lost the log")
    .option("--yes", "Delete the rest of the log and accept the loss of newer records")
    .exitOverride();
  // Accept every setting, so that users can copy the flags of the node's `serve` command.
  const sourcesOf = addSettingFlags(command, settingNames);
  for (const option of command.options) {
    option.hideHelp(!/^(?:yes|config|data-dir|node-id|cluster)/.test(option.name()));
  }
  return command.action(
    withErrorExit(async ({ yes, ...options }: Record<string, unknown>) => {
      const { buildServerConfig } = await import("../server/config/server-config.ts");
      const { rebuildCluster } = await import("./cluster/rebuild-cluster.ts");
      const config = buildServerConfig(readSettings(sourcesOf(options)).values);
      process.stdout.write(`${(await rebuildCluster(config, yes === true)).join("\n")}\n`);
    }),
  );
}

/** Creates a subcommand that takes the URL of a running node. */
function remoteCommand(name: string): Command {
  return new Command(name)
    .argument("[url]", "HTTP URL of any node")
    .addHelpText("after", urlHelp)
    .exitOverride();
}

function urlOf(given: string | undefined): string {
  return given ?? process.env["CRONOS_URL"] ?? defaultNodeUrl;
}

/** Wraps an action so that its error becomes a message and the exit status. */
function withErrorExit<Args extends unknown[]>(action: (...args: Args) => Promise<void>) {
  return (...args: Args) =>
    action(...args).catch((error: unknown) => {
      process.stderr.write(`cronosdb: ${toCronosError(error).message}\n`);
      process.exitCode = exitCodes.fault;
    });
}
