/** Tests all the commands of which sliced-in-place.test.ts takes a sample. */
import { testInPlaceChanges } from "../../../test/support/in-place-changes.ts";

testInPlaceChanges(1);
