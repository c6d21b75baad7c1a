// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import io.varve.api.Doc;

@Doc("A part of a VM's protection.")
public enum ProtectionPart {
  DISKS,
  SCHEDULE,
  SCRUB,
  TIMER,
  SNAPSHOT,
  REPLICA,
  BOOT_TEST,
  RETENTION
}
