// SPDX-License-Identifier: Apache-2.0
import { sentence } from "./units";

const NAMES: Record<string, string> = {
  keepUp: "Upkeep",
  sendDisks: "Replicate",
  verifyVm: "Boot test",
};

/** An `operationId` in the console's words. */
export function operationName(id: string): string {
  return NAMES[id] ?? sentence(id).replace(/\bvm\b/i, "VM");
}

/** The `command` of a tracked operation: its name, and the names in its path. */
export function operationTitle([id = "", ...names]: string[]): string {
  return [operationName(id), names.join("/")].filter(Boolean).join(": ");
}
