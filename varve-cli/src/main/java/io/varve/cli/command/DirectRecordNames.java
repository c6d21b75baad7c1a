// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

/// The disks of a VM with direct backups have addresses in a pool that users do not see.
final class DirectRecordNames {
  private static final String POOL = "records/";

  private DirectRecordNames() {}

  static boolean isOne(String address) {
    return address.startsWith(POOL);
  }

  /// Commands accept the name of a disk without its pool.
  static String display(String address) {
    return isOne(address) ? address.substring(POOL.length()) : address;
  }
}
