// SPDX-License-Identifier: Apache-2.0
package io.varve.ops;

import io.varve.engine.DiskAddress;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import org.jspecify.annotations.Nullable;

/// Turns the `pool`, `disk` and `snapshot` fields of a request into addresses.
public final class Addresses {
  private Addresses() {}

  /// @param pool null to find the disk by its name
  public static DiskAddress disk(@Nullable String pool, String disk) {
    if (disk.contains("/")) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_NAME,
          "the disk name '" + disk + "' contains a '/'",
          "Give only the name of the disk.");
    }
    return DiskAddress.parseDisk(pool == null ? disk : pool + "/" + disk);
  }

  /// The pool of an address of the form `pool` or `pool/disk`.
  public static String pool(String address) {
    int slash = address.indexOf('/');
    return slash < 0 ? address : address.substring(0, slash);
  }

  /// @param snapshot null for the disk itself
  public static DiskAddress of(@Nullable String pool, String disk, @Nullable String snapshot) {
    return snapshot == null ? disk(pool, disk) : disk(pool, disk).at(snapshot);
  }
}
