/** Builds the `tx` of atomic() from the table of operations. Its functions only describe calls. */
import type { RemoteTransaction } from "../../engine/library/async-transaction-api.ts";
import type { AtomicTransaction } from "../../engine/library/atomic/atomic-api.ts";
import { copyArguments } from "../../engine/library/copy-arguments.ts";
import { checkBucketName, checkNamespace } from "../../engine/library/transact-arguments.ts";
import { transactionalOperations } from "../../engine/operations/document-operations.ts";
import { remoteTxEventCallSignatures } from "../../engine/operations/event-operations.ts";
import { keyOperations, orderedMapTxOperations } from "../../engine/operations/key-operations.ts";
import { createMethodInvoker, flattenOperations } from "../../engine/operations/operation.ts";
import type { OperationArguments, OperationTable } from "../../engine/operations/operation.ts";
import { CronosError } from "../../base/errors.ts";
import { CallDescription } from "./call-description.ts";
import type { CallList } from "./call-description.ts";

/** The object of a real transaction on which a group of calls will run. */
interface Target {
  readonly list: CallList;
  readonly apiOf: (tx: RemoteTransaction) => object;
  readonly subject?: string;
}

const cursorOperations = new Set(["keys.scan", "bucket.find", "bucket.aggregate"]);

/** Returns a factory of objects with these functions, whose names may have a dot. */
function describing<Api>(model: string, names: readonly string[], path = ""): (it: Target) => Api {
  class Describing {
    readonly #target: Target;

    constructor(target: Target) {
      this.#target = target;
    }

    static {
      for (const name of new Set(names.map((each) => each.split(".", 1)[0] ?? ""))) {
        const inner = names.filter((each) => each.startsWith(`${name}.`));
        const memberOf =
          inner.length === 0
            ? describer(model, path + name)
            : describing(
                model,
                inner.map((each) => each.slice(name.length + 1)),
                `${name}.`,
              );
        const get = function (this: Describing): unknown {
          return memberOf(this.#target);
        };
        Object.defineProperty(this.prototype, name, { get, enumerable: true });
      }
    }
  }
  // The cast is safe because the interface is derived from the same one as the table.
  return (target) => new Describing(target) as Api;
}

function describer(model: string, name: string): (target: Target) => unknown {
  const operation = `${model}.${name}`;
  const invoke = createMethodInvoker(name);
  return ({ list, apiOf, subject }) =>
    (...given: OperationArguments): CallDescription => {
      if (cursorOperations.has(operation)) {
        const text = `atomic() has no cursors: use transact() for ${operation}()`;
        throw new CronosError("INVALID_ARGUMENT", text);
      }
      // The caller may reuse its objects, even for the next call of this list.
      const args = copyCallArguments(model, given);
      const run = (tx: RemoteTransaction) => invoke(apiOf(tx), args) as Promise<unknown>;
      return new CallDescription(list, { operation, subject, run });
    };
}

/** Definitions of jobs and workflows never change, and a batch repeats them for each child. */
function copyCallArguments(model: string, args: OperationArguments): OperationArguments {
  if (model !== "jobs" && model !== "workflows") return copyArguments(args);
  const isBatch = model === "jobs" && typeof args[0] === "string";
  return isBatch ? args : [args[0], ...copyArguments(args.slice(1))];
}

function namesIn(table: OperationTable): string[] {
  return flattenOperations(table).map(([name]) => name);
}

type Tx = AtomicTransaction;

const keys = describing<ReturnType<Tx["keys"]>>("keys", namesIn(keyOperations));
const zmap = describing<ReturnType<Tx["zmap"]>>("zmap", namesIn(orderedMapTxOperations));
const bucket = describing<never>("bucket", namesIn(transactionalOperations));
const events = describing<Tx["events"]>("events", Object.keys(remoteTxEventCallSignatures));
const series = describing<ReturnType<Tx["series"]>>("series", ["write"]);
const jobs = describing<Tx["jobs"]>("jobs", ["add", "batch"]);
const workflows = describing<Tx["workflows"]>("workflows", ["start", "signal", "cancel"]);

/** If `home` is undefined, the default namespace is that of the real transaction. */
export function createDescribingTransaction(list: CallList, home?: string): AtomicTransaction {
  const checked = <Api>(call: string, apiIn: (namespace: string) => Api) => {
    return (namespace: string): Api => {
      checkNamespace(namespace, call);
      return apiIn(namespace);
    };
  };
  const eventsIn = (name?: string) =>
    events({ list, apiOf: (tx) => (name === undefined ? tx.events : tx.eventsIn(name)) });
  const jobsIn = (name?: string) =>
    jobs({ list, apiOf: (tx) => (name === undefined ? tx.jobs : tx.jobsIn(name)) });
  const workflowsIn = (name?: string) =>
    workflows({ list, apiOf: (tx) => (name === undefined ? tx.workflows : tx.workflowsIn(name)) });
  return {
    events: eventsIn(home),
    jobs: jobsIn(home),
    workflows: workflowsIn(home),
    eventsIn: checked("eventsIn", eventsIn),
    jobsIn: checked("jobsIn", jobsIn),
    workflowsIn: checked("workflowsIn", workflowsIn),
    namespace: checked("namespace", (name) => createDescribingTransaction(list, name)),
    keys: (namespace = home) => keys({ list, apiOf: (tx) => tx.keys(namespace) }),
    zmap: (namespace = home) => zmap({ list, apiOf: (tx) => tx.zmap(namespace) }),
    bucket: (subject, namespace = home) => {
      checkBucketName(subject);
      return bucket({ list, subject, apiOf: (tx) => tx.bucket(subject, namespace) });
    },
    series: (subject) => series({ list, subject, apiOf: (tx) => tx.series(subject) }),
  };
}
