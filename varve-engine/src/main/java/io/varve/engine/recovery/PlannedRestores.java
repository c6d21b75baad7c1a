// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.recovery;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;

/// What the earlier steps of a dry run would have added to the host, so that the preview of the
/// next VM can allow for it. All VMs have one source and one pool. Not thread-safe.
public final class PlannedRestores {
  private static final long MARGIN_BYTES = 256L << 20;

  private final Set<String> networks = new HashSet<>();
  private final Set<UUID> origins = new HashSet<>();
  private final Map<String, Set<UUID>> relatives = new HashMap<>();
  private final Map<Long, Long> imageBytes = new HashMap<>();
  private final List<Claim> claims = new ArrayList<>();
  private long bytes;
  private long usableBytes;

  /// An original image that a VM's restore writes.
  ///
  /// @param file without symbolic links
  /// @param writable the VM writes to it, so it cannot share it
  public record Claim(String vm, Path file, boolean writable) {}

  public void addClaim(Claim claim) {
    claims.add(claim);
  }

  /// The claims of other VMs on the images of this one.
  public List<Claim> conflicts(String vm) {
    List<Claim> own = claims.stream().filter(each -> each.vm.equals(vm)).toList();
    return claims.stream()
        .filter(other -> !other.vm.equals(vm))
        .filter(other ->
            own.stream()
                .anyMatch(
                    each -> each.file.equals(other.file) && (each.writable || other.writable)))
        .distinct()
        .toList();
  }

  /// @param device the number of their file system
  public void addImages(long device, long dataBytes) {
    imageBytes.merge(device, dataBytes, Long::sum);
  }

  /// The space that original images would take on a file system.
  public long imageBytes(long device) {
    return imageBytes.getOrDefault(device, 0L);
  }

  public void addNetwork(String name) {
    networks.add(name);
  }

  /// A new plan with the same networks.
  public PlannedRestores withoutVms() {
    PlannedRestores copy = new PlannedRestores();
    copy.networks.addAll(networks);
    return copy;
  }

  public boolean hasNetwork(String name) {
    return networks.contains(name);
  }

  public void addSnapshots(Collection<UUID> snapshotOrigins, long dataBytes) {
    origins.addAll(snapshotOrigins);
    bytes += dataBytes;
  }

  public void addRelatives(String vm, Collection<UUID> snapshotOrigins) {
    relatives.computeIfAbsent(vm, _ -> new HashSet<>()).addAll(snapshotOrigins);
  }

  /// The origins of a VM's snapshots, and of those that it could share data with. Empty if it
  /// shares none in any case, or continues an unfinished restore.
  public Set<UUID> relatives(String vm) {
    return relatives.getOrDefault(vm, Set.of());
  }

  public void setUsableBytes(long usable) {
    usableBytes = usable;
  }

  /// True if the pool also has space for what [#bytes] omits: indexes, VM states, side branches and
  /// the writes of started guests.
  public boolean fitsWithMargin() {
    return bytes + bytes / 4 + MARGIN_BYTES <= usableBytes;
  }

  public boolean hasSnapshot(UUID origin) {
    return origins.contains(origin);
  }

  /// The space that the snapshots would take in the pool.
  public long bytes() {
    return bytes;
  }
}
