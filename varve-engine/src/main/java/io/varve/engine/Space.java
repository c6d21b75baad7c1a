// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import io.varve.engine.model.AddressMap;
import io.varve.engine.model.HeldOpen;
import io.varve.engine.model.PoolSpace;
import io.varve.engine.model.SpaceAccount;
import java.util.List;
import java.util.Map;

/// Reports the space usage of disks and snapshots. The figures are computed from the layers'
/// tables, not estimated. Results for frozen layers are cached until their files change.
///
/// VMs may be running: the figures for a disk that is being written reflect some point during the
/// call. Thread-safe; throws [VarveException].
public interface Space {
  /// The space usage of the disk, its snapshots, and everything that shares layers with them, by
  /// address. [SpaceAccount#sharedWith()] is null in all of them.
  List<SpaceAccount> family(DiskAddress disk);

  /// The space usage of one disk or snapshot, and the others that share its data.
  ///
  /// @throws NotFoundException if there is none, or one of its files cannot be read
  SpaceAccount show(DiskAddress node);

  /// The space usage of a pool, and of each disk and snapshot in it.
  PoolSpace pool(String name);

  /// Like [#pool], without entries for snapshots. With thousands of snapshots, computing what
  /// deleting each would free dominates the cost.
  PoolSpace disks(String pool);

  /// The data that no disk reads any more and that snapshots keep, including recoverable ones, by
  /// the address of the disk whose layers store it. Disks whose figure is unknown because a layer
  /// cannot be read are left out. A disk without snapshots and relatives is not read.
  Map<String, Long> heldBySnapshots(String pool);

  /// The bytes that the saved memory, firmware variables and metadata of VM states occupy in a
  /// pool, in addition to its layers.
  long ofVmStates(String pool);

  /// Maps a range of a disk or snapshot, layer by layer. The size of the result depends only on
  /// `buckets` and `limit`.
  ///
  /// @param length truncated at the end of the disk
  /// @param buckets the most buckets to divide the range into
  /// @param skip number of newer layers to omit
  /// @param limit the most layers to return
  AddressMap map(DiskAddress source, long offset, long length, int buckets, int skip, int limit);

  /// The deleted layers of a pool that processes still have open. Scans this host's processes.
  HeldOpen heldOpen(String pool);
}
