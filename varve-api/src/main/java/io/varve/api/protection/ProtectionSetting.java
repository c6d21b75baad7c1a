// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import io.varve.api.Doc;

@Doc("A setting of a VM's protection. Except for `disks`, each has the name of its option.")
public enum ProtectionSetting {
  DISKS,
  KEEP,
  AT,
  QUIESCE,
  TO,
  DEST_KEEP,
  AWAY,
  TEST_BOOT,
  PATTERN,
  EXCLUDE,
  TAKE_IN,
  BITMAPS,
  PLAIN_MIRROR,
  DIRECT
}
