/** The standard health service of gRPC (grpc.health.v1), for probes. */
import { status as codes } from "@grpc/grpc-js";
import type { Server, ServerUnaryCall, ServerWritableStream, sendUnaryData } from "@grpc/grpc-js";
import { serviceByFullName } from "../messages/proto-file.ts";

export type HealthStatus = "SERVING" | "NOT_SERVING";

interface HealthRequest {
  readonly service: string;
}

/** Reports the status of the named services. The name "" stands for the whole server. */
export class HealthService {
  readonly #names: ReadonlySet<string>;
  readonly #watchers = new Set<() => void>();
  #status: HealthStatus = "SERVING";

  constructor(names: readonly string[]) {
    this.#names = new Set(names);
  }

  /** Sets the status of all services, and notifies the watchers. */
  set(status: HealthStatus): void {
    this.#status = status;
    for (const notify of this.#watchers) notify();
  }

  addTo(server: Server): void {
    server.addService(serviceByFullName("grpc.health.v1.Health"), {
      Check: ({ request }: ServerUnaryCall<HealthRequest, object>, done: sendUnaryData<object>) => {
        if (this.#names.has(request.service)) done(null, { status: this.#status });
        else done({ code: codes.NOT_FOUND, details: `No service ${request.service}` });
      },
      Watch: (call: ServerWritableStream<HealthRequest, object>) => {
        const isKnown = this.#names.has(call.request.service);
        const notify = (): void => {
          call.write({ status: isKnown ? this.#status : "SERVICE_UNKNOWN" });
        };
        this.#watchers.add(notify);
        call.on("cancelled", () => this.#watchers.delete(notify));
        notify();
      },
      List: (_call: ServerUnaryCall<object, object>, done: sendUnaryData<object>) => {
        const statuses = Array.from(this.#names, (name) => [name, { status: this.#status }]);
        done(null, { statuses: Object.fromEntries(statuses) });
      },
    });
  }
}
