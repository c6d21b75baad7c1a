// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.failover;

import io.varve.engine.Pause;
import io.varve.engine.file.AtomicFile;
import io.varve.ops.cluster.ClusterStore;
import io.varve.ops.json.ApiJson;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import tools.jackson.core.JacksonException;

/// The [VmRecord]s in the cluster's store. Every change is a compare-and-set. Thread-safe.
public final class VmRecords {
  private static final String PREFIX = "vms/";
  private static final Duration POLL = Duration.ofMillis(200);

  /// A record as it was read.
  public record Stored(VmRecord value, long revision) {}

  /// The file of [#saveCopy].
  public record Copy(List<VmRecord> vms) {}

  private record Listing(long revision, List<Stored> records) {}

  private final ClusterStore store;
  private volatile Listing last = new Listing(ClusterStore.ABSENT, List.of());

  public VmRecords(ClusterStore store) {
    this.store = store;
  }

  private static Stored decode(ClusterStore.Entry entry) {
    return new Stored(ApiJson.read(entry.value(), VmRecord.class), entry.revision());
  }

  /// All records, in the order in which their VMs start. They are read again only if the store has
  /// changed.
  public List<Stored> list() {
    long revision = store.revision();
    Listing listing = last;
    if (revision == ClusterStore.ABSENT || revision != listing.revision()) {
      Comparator<VmRecord> order =
          Comparator.comparingInt((VmRecord each) -> each.settings().order())
              .thenComparing(VmRecord::name);
      listing =
          new Listing(
              revision,
              store.list(PREFIX).stream()
                  .map(VmRecords::decode)
                  .sorted(Comparator.comparing(Stored::value, order))
                  .toList());
      last = listing;
    }
    return listing.records();
  }

  /// Like [#list], without the revisions.
  public List<VmRecord> all() {
    return list().stream().map(Stored::value).toList();
  }

  private static Path copy(Path home) {
    return home.resolve("cluster/vms.json");
  }

  /// Keeps a copy of all records in a member's home, for a rebuild.
  public void saveCopy(Path home) throws IOException {
    String text = ApiJson.compact(new Copy(all())) + "\n";
    if (Files.notExists(copy(home)) || !Files.readString(copy(home)).equals(text)) {
      AtomicFile.of(copy(home)).write(text);
    }
  }

  /// The keys and values with which a new etcd starts.
  ///
  /// @param damaged receives the reason if the copy cannot be used
  public static Map<String, String> savedEntries(Path home, Consumer<String> damaged)
      throws IOException {
    try {
      return Files.notExists(copy(home))
          ? Map.of()
          : ApiJson.read(Files.readString(copy(home)), Copy.class).vms().stream()
              .collect(Collectors.toMap(vm -> PREFIX + vm.id(), ApiJson::compact));
    } catch (JacksonException _) {
      damaged.accept(copy(home) + " is damaged, so the settings of VMs are lost");
      return Map.of();
    }
  }

  public Optional<Stored> get(UUID id) {
    return store.get(PREFIX + id).map(VmRecords::decode);
  }

  /// Returns false if the VM has a record.
  public boolean create(VmRecord record) {
    return write(ClusterStore.ABSENT, record);
  }

  /// Returns false if the record has changed since it was read. Writes nothing if both are equal.
  public boolean replace(Stored old, VmRecord record) {
    return record.equals(old.value()) || write(old.revision(), record);
  }

  private boolean write(long revision, VmRecord record) {
    return store.compareAndSet(
        PREFIX + record.id(), revision, ApiJson.compact(record), ClusterStore.Lifetime.PERMANENT);
  }

  /// Applies a change to the current record, and returns the result; empty if there is no record.
  public Optional<VmRecord> update(UUID id, UnaryOperator<VmRecord> change) {
    for (Optional<Stored> old = get(id); old.isPresent(); old = get(id)) {
      VmRecord changed = change.apply(old.get().value());
      if (replace(old.get(), changed)) {
        return Optional.of(changed);
      }
    }
    return Optional.empty();
  }

  /// Does nothing if the record has changed since it was read.
  public void delete(Stored old) {
    store.compareAndDelete(PREFIX + old.value().id(), old.revision());
  }

  /// Waits until a record exists and meets a condition, and returns its last state in any case.
  ///
  /// @param waiting runs between two reads, and may throw to end the wait
  public Optional<VmRecord> await(
      UUID id, Predicate<VmRecord> condition, Duration limit, Runnable waiting) {
    long start = System.nanoTime();
    while (true) {
      Optional<VmRecord> record = get(id).map(Stored::value);
      if (record.filter(condition).isPresent() || System.nanoTime() - start > limit.toNanos()) {
        return record;
      }
      waiting.run();
      Pause.REAL.pause(POLL);
    }
  }
}
