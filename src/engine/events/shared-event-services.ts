/** Creates the specialized event services, which all namespaces of a shard share. */
import type { EventsModel } from "../../models/events/events-model.ts";
import type { Clock } from "../../ports/clock.ts";
import type { RunAddress } from "../../models/events/run-data/run-requests.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { Shard } from "../../shard/shard.ts";
import { EventResultsService } from "./results-service.ts";
import type { BindingExistenceChecks } from "./bound-groups.ts";
import { DeadLetterAdmin } from "./dead-letter-admin.ts";
import type { DeliveryLagStats } from "./delivery-lag-stats.ts";
import { GroupAdmin } from "./group-admin.ts";
import { EventPublishService } from "./event-publishing.ts";
import { EventLookupAndChangeService } from "./event-lookup-and-change.ts";
import { EventReplayService } from "./event-replay-service.ts";
import type { EngineMetrics } from "../common/metrics.ts";
import type { NamespaceWaits } from "../common/namespace-waits.ts";
import { SchedulesService } from "./schedules-service.ts";
import { TopicAdmin } from "./topic-admin.ts";
import { InProcessConsumerManager } from "./in-process-consumer-manager.ts";

export interface EventsServiceOptions {
  readonly shard: Shard;
  readonly model: EventsModel;
  readonly metrics: EngineMetrics;
  readonly clock: Clock;
  readonly fireLag: DeliveryLagStats;
  readonly warn: (message: string) => void;
  readonly namespaceWaits: NamespaceWaits;
  /** Returns a namespace's full name, or undefined if it has been removed. */
  readonly namespaceName: (id: number) => string | undefined;
  /** Returns false if release 0.2.0 certainly has no document for the run. */
  readonly mayHaveRunDocument?: (view: ReadView, namespaceId: number, run: RunAddress) => boolean;
  /** Checks whether a binding exists. If omitted, there are no bindings. */
  readonly bindings?: BindingExistenceChecks;
}

export class SharedEventServices {
  readonly schedules: SchedulesService;
  readonly topics: TopicAdmin;
  readonly groups: GroupAdmin;
  readonly deadLetters: DeadLetterAdmin;
  readonly publishing: EventPublishService;
  readonly queries: EventLookupAndChangeService;
  readonly replays: EventReplayService;
  readonly results: EventResultsService;
  readonly localConsumers: InProcessConsumerManager;
  readonly namespaceWaits: NamespaceWaits;
  isClosed = false;
  readonly options: EventsServiceOptions;

  constructor(options: EventsServiceOptions) {
    this.options = options;
    this.localConsumers = new InProcessConsumerManager(options);
    this.namespaceWaits = options.namespaceWaits;
    this.schedules = new SchedulesService(options);
    this.topics = new TopicAdmin(options);
    this.groups = new GroupAdmin(options);
    this.deadLetters = new DeadLetterAdmin(options);
    this.publishing = new EventPublishService(options);
    this.queries = new EventLookupAndChangeService(options);
    this.replays = new EventReplayService(options);
    this.results = new EventResultsService(options);
  }
}
