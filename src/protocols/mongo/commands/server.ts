/**
 * Implements the commands that describe the server, such as buildInfo, serverStatus and hostInfo.
 */
import { arch, cpus, hostname, platform, release, totalmem } from "node:os";
import { BsonDate, bsonDocumentFromFields, Double, isDocument } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { awaitWithTimeout } from "../../../ports/sleep.ts";
import { sumStatistics } from "../../../sharding/documents/divided-bucket-reader.ts";
import { declareAdminOperation } from "../access.ts";
import type { CommandCall, CommandDefinitions } from "../command.ts";
import { describeRole, rolesOfUser } from "../login/roles.ts";
import { toBsonInt32OrInt64 } from "../request/reply.ts";
import { countersToBsonDocument } from "../traffic.ts";
import { DOCUMENT_BYTES_MAX } from "./hello.ts";
import { replicaSetStatus } from "./replica-set.ts";
import {
  mongoFeatureCompatibilityVersion,
  reportedMongoVersion,
  reportedMongoVersionArray,
} from "./server-version.ts";

const MEGABYTE = 2 ** 20;
/**
 * How long serverStatus waits for another shard's process before it omits that process's
 * statistics.
 */
const ANSWER_MS_MAX = 1_000;

function buildInfo(): BsonDocument {
  return bsonDocumentFromFields({
    version: reportedMongoVersion,
    versionArray: reportedMongoVersionArray,
    gitVersion: "cronosdb",
    modules: [],
    sysInfo: "deprecated",
    storageEngines: ["cronosdb"],
    javascriptEngine: "none",
    bits: 64,
    debug: false,
    maxBsonObjectSize: DOCUMENT_BYTES_MAX,
  });
}

async function serverStatus({ client }: CommandCall): Promise<BsonDocument> {
  const { server } = client;
  const { clock, startedAt, relayLink } = server;
  const uptime = Math.max(0, clock.now() - startedAt);
  const requests = relayLink?.others.map((other) => {
    return awaitWithTimeout(
      clock,
      ANSWER_MS_MAX,
      relayLink.service.call(other, "status").catch(() => {}),
    );
  });
  const others = (await Promise.all(requests ?? [])).flatMap((status) => status ?? []);
  const { operations, network, open } = others.reduce(sumStatistics, server.status);
  const { setName } = server;
  const isLeading = server.leader === undefined;
  return bsonDocumentFromFields({
    host: server.publicAddress ?? client.connection.reachedAt,
    version: reportedMongoVersion,
    process: "cronosdb",
    uptime: new Double(Math.floor(uptime / 1000)),
    uptimeMillis: BigInt(uptime),
    localTime: new BsonDate(clock.now()),
    connections: bsonDocumentFromFields({ current: open.connections, available: open.available }),
    mem: bsonDocumentFromFields({
      bits: 64,
      resident: Math.floor(open.memoryBytes / MEGABYTE),
      supported: true,
    }),
    metrics: bsonDocumentFromFields({
      cursor: bsonDocumentFromFields({
        open: bsonDocumentFromFields({ total: BigInt(open.cursors) }),
      }),
    }),
    network: countersToBsonDocument(network),
    opcounters: countersToBsonDocument(operations),
    repl: bsonDocumentFromFields({ setName, isWritablePrimary: isLeading, ismaster: isLeading }),
    storageEngine: bsonDocumentFromFields({ name: "cronosdb", persistent: true }),
    transactions: bsonDocumentFromFields({ currentOpen: BigInt(open.transactions) }),
  });
}

/**
 * Runs getDiagnosticData, which metrics exporters call instead of serverStatus and
 * replSetGetStatus.
 */
async function diagnosticData(call: CommandCall): Promise<BsonDocument> {
  const status = await serverStatus(call);
  const now = new BsonDate(call.client.server.clock.now());
  const parts = { replSetGetStatus: replicaSetStatus(call), serverStatus: status };
  return bsonDocumentFromFields({
    data: bsonDocumentFromFields({ start: now, ...parts, end: now }),
  });
}

function hostInfo({ client }: CommandCall): BsonDocument {
  return bsonDocumentFromFields({
    system: bsonDocumentFromFields({
      currentTime: new BsonDate(client.server.clock.now()),
      hostname: hostname(),
      cpuAddrSize: 64,
      memSizeMB: toBsonInt32OrInt64(Math.floor(totalmem() / MEGABYTE)),
      numCores: cpus().length,
      cpuArch: arch(),
    }),
    os: bsonDocumentFromFields({ type: platform(), name: platform(), version: release() }),
    extra: new Map(),
  });
}

/** The server parameters that getParameter reports. */
const parameters: BsonDocument = bsonDocumentFromFields({
  featureCompatibilityVersion: bsonDocumentFromFields({
    version: mongoFeatureCompatibilityVersion,
  }),
  authenticationMechanisms: ["SCRAM-SHA-256"],
  enableTestCommands: false,
});

function getParameter({ args, client }: CommandCall): BsonDocument {
  const wanted = args.value(args.name);
  const options = isDocument(wanted) ? wanted : undefined;
  const isAll = wanted === "*" || options?.get("allParameters") === true;
  const own = { enableTestCommands: client.server.failPoints !== undefined };
  const known = new Map<string, BsonValue>([...parameters, ...Object.entries(own)]);
  const found = [...known].filter(([name]) => isAll || args.has(name));
  if (found.length === 0) throw mqlError("InvalidOptions", "no option found to get");
  return new Map(found);
}

/** Returns an empty log, because the server logs to standard error. */
function getLog({ args }: CommandCall): BsonDocument {
  const name = args.text(args.name);
  if (name === "*") return bsonDocumentFromFields({ names: ["global", "startupWarnings"] });
  if (name !== "global" && name !== "startupWarnings") {
    throw mqlError("OperationFailed", `No log named '${name}'`);
  }
  return bsonDocumentFromFields({ totalLinesWritten: 0, log: [] });
}

function connectionStatus({ args, client }: CommandCall): BsonDocument {
  const { account, isAuthenticated: hasProved } = client;
  const user = Buffer.from(account.name, "latin1").toString("utf8");
  return bsonDocumentFromFields({
    authInfo: bsonDocumentFromFields({
      authenticatedUsers: hasProved ? [bsonDocumentFromFields({ user, db: "admin" })] : [],
      authenticatedUserRoles: hasProved ? rolesOfUser(account.access.state).map(describeRole) : [],
      authenticatedUserPrivileges: args.flag("showPrivileges") === true ? [] : undefined,
    }),
  });
}

function listCommands({ commands: { all } }: CommandCall): BsonDocument {
  const commands = all.map(({ name, operations }) => {
    const help = bsonDocumentFromFields({ help: "", requiresAuth: operations !== "login" });
    return [name, help] as const;
  });
  return bsonDocumentFromFields({ commands: new Map<string, BsonValue>(commands) });
}

export const serverCommands: CommandDefinitions = {
  ping: { takes: [], operations: "login", run: () => new Map() },
  buildInfo: { aliases: ["buildinfo"], takes: [], operations: "login", run: buildInfo },
  serverStatus: { operations: declareAdminOperation("info"), run: serverStatus },
  hostInfo: {
    aliases: ["hostinfo"],
    takes: [],
    operations: declareAdminOperation("info"),
    run: hostInfo,
  },
  getDiagnosticData: { takes: [], operations: declareAdminOperation("info"), run: diagnosticData },
  getParameter: { operations: "user", run: getParameter },
  getLog: { takes: [], operations: declareAdminOperation("info"), run: getLog },
  connectionStatus: {
    takes: ["showPrivileges"],
    operations: "login",
    run: connectionStatus,
  },
  getCmdLineOpts: {
    takes: [],
    operations: declareAdminOperation("info"),
    run: () => bsonDocumentFromFields({ argv: ["cronosdb", "serve"], parsed: new Map() }),
  },
  whatsmyuri: {
    takes: [],
    operations: "login",
    run: ({ client }) => bsonDocumentFromFields({ you: client.remoteAddress }),
  },
  features: {
    takes: [],
    operations: "user",
    run: () => bsonDocumentFromFields({ js: bsonDocumentFromFields({ utf8: true }) }),
  },
  listCommands: { takes: [], operations: "user", run: listCommands },
};
