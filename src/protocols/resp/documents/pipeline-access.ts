/**
 * Pipelines name other buckets, which rules for users are about, too. And commands that only read
 * for the most part write some times: those wait like others that write.
 */
import { must } from "../../../base/assert.ts";
import type { NamedBucket } from "../../../engine/operations/pipeline-buckets.ts";
import { checkAccess } from "../access.ts";
import type { RespClient } from "../command.ts";
import { ReplyError } from "../reply-error.ts";

/** What a command that writes later must wait for, as all that write do before they begin. */
export function writeAdmission({ server, session }: RespClient): Promise<void> | undefined {
  if (session.isAtomic) return undefined;
  const spec = server.allCommands.find(Buffer.from("BUCKET.UPDATE"));
  return server.clients.pause.holds(spec) ?? session.room();
}

/** Throws NOPERM if the client's user may not use all buckets that the pipeline names. */
export function checkPipeline(client: RespClient, buckets: readonly NamedBucket[]): void {
  const { access } = client.account;
  if (access.isUnrestricted) return;
  for (const { namespace, bucket, isWritten } of buckets) {
    if (namespace !== undefined && !access.mayEnter(namespace)) {
      throw new ReplyError("NOPERM this user has no permissions to access the namespace");
    }
    const name = isWritten ? "BUCKET.UPDATE" : "BUCKET.QUERY";
    const spec = must(client.server.allCommands.find(Buffer.from(name)));
    checkAccess(client, spec, [Buffer.from(bucket)]);
  }
}
