/** Adds the stage name to the compile errors of stages such as $project and $addFields. */
import { CronosError, isCronosError } from "../../base/errors.ts";

/** Calls `compile` and prefixes the message of any query error with the stage name. */
export function withStageErrorPrefix<T>(stage: string, compile: () => T): T {
  try {
    return compile();
  } catch (error) {
    if (!isCronosError(error)) throw error;
    const { code, details, message } = error;
    throw new CronosError(code, `Invalid ${stage} :: caused by :: ${message}`, { details });
  }
}
