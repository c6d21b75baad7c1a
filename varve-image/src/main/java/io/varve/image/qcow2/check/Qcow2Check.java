// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.check;

import io.varve.image.storage.Storage;
import java.io.IOException;

/// Checks a qcow2 image, with the verdicts and messages of `qemu-img check`.
///
/// It follows everything that an image can refer to (the active tables, the internal snapshots, the
/// refcount structure, persistent bitmaps), counts the references to each host cluster, and
/// compares them with the refcounts. Memory use depends on the referenced clusters within the file,
/// and time on the file's data, regardless of the sizes in the header.
///
/// **Threads.** Static methods without state. The image must not change meanwhile: the caller holds
/// the storage, with the locks that go with it.
public final class Qcow2Check {
  private Qcow2Check() {}

  /// Reads, and never writes.
  ///
  /// @throws io.varve.image.ImageException if the header is damaged or requires an unknown feature
  public static CheckReport check(Storage storage, CheckProgress progress) throws IOException {
    return run(storage, CheckOptions.look().withProgress(progress));
  }

  /// Like [#check], but ignores the refcounts of a dirty image. They are expected to be stale, and
  /// are rebuilt before the next write.
  public static CheckReport checkAfterCrash(Storage storage) throws IOException {
    return CheckPass.runAfterCrash(storage);
  }

  /// Repairs, then checks again: the report is that of the second check, with the repair counts of
  /// the first.
  ///
  /// Sets each refcount to the number of references, updates the COPIED bits, and clears the dirty
  /// and corrupt bits if nothing else is wrong. If part of the image cannot be traversed, no
  /// refcount is lowered, which prefers leaks to data loss. After a crash, the repair can be run
  /// again.
  ///
  /// @param storage writable
  /// @throws io.varve.image.ImageException as [#check] does
  public static CheckReport repair(Storage storage, RepairMode mode, CheckProgress progress)
      throws IOException {
    CheckOptions readOnly = CheckOptions.look().withProgress(progress);
    CheckReport first = run(storage, readOnly.withRepair(mode));
    return run(storage, readOnly).after(first);
  }

  /// Runs one pass, with the repairs that `options` request.
  ///
  /// @throws io.varve.image.ImageException as [#check] does
  public static CheckReport run(Storage storage, CheckOptions options) throws IOException {
    return CheckPass.run(storage, options);
  }
}
