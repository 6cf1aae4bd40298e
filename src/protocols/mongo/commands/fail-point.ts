/**
 * Implements configureFailPoint, which is available only if fail points are enabled. See
 * fail-points.ts.
 */
import { bsonDocumentFromFields } from "../../../bson/types.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { declareAdminOperation } from "../access.ts";
import type { CommandDefinitions } from "../command.ts";

export const failPointCommands: CommandDefinitions = {
  configureFailPoint: {
    takes: ["mode", "data"],
    operations: declareAdminOperation("debug"),
    run({ args, client }) {
      const { failPoints } = client.server;
      if (failPoints === undefined) {
        const text = "no such command: 'configureFailPoint'";
        throw mqlError("CommandNotFound", `${text}: CRONOS_MONGO_FAIL_POINTS=true allows it`);
      }
      const name = args.text(args.name) ?? args.missing(args.name);
      failPoints.configure(name, args.value("mode"), args.document("data"));
      return bsonDocumentFromFields({ count: 0 });
    },
  },
};
