// SPDX-License-Identifier: Apache-2.0
import { sentence } from "./units";

const NAMES: Record<string, string> = {
  addVm: "Register VM",
  backUpHost: "Extra backup",
  cancelRun: "Cancel run",
  collectPool: "Release space",
  copyDisk: "Full clone of disk",
  copySnapshot: "Full clone of snapshot",
  createBackups: "Back up",
  detachWord: "Detach",
  drillHost: "Drill",
  forgetCopy: "Stop replicating",
  keepUp: "Upkeep",
  protectHost: "Back up this host",
  remarkSnapshot: "Describe snapshot",
  scheduleVerification: "Schedule boot tests",
  sendDisks: "Replicate",
  unprotectVm: "End protection",
  unscheduleVerification: "End boot tests",
  verifyCopies: "Compare replica",
  verifyVm: "Boot test",
};

/** An `operationId` in the console's words. */
export function operationName(id: string): string {
  return NAMES[id] ?? sentence(id);
}

/** The `command` of a tracked operation: its name, and the names in its path. */
export function operationTitle([id = "", ...names]: string[]): string {
  return [operationName(id), names.join("/")].filter(Boolean).join(": ");
}
