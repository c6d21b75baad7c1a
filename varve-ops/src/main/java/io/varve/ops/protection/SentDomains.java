// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.Permission;
import io.varve.backup.Backup;
import io.varve.backup.BackupList;
import io.varve.backup.Repository;
import io.varve.engine.CancelledException;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.file.RecordFolder;
import io.varve.engine.replica.Destination;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.copy.LocalDrive;
import io.varve.ops.json.ApiJson;
import io.varve.ops.peer.Destinations;
import io.varve.ops.repository.RepositoryAccess;
import io.varve.ops.vm.VmAddresses;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;

/// Notices that a domain was deleted, by whichever tool, and records that at its destinations.
///
/// The home has one record for each domain and destination. Only a domain that this home has sent
/// can count as deleted, so a reinstalled host marks none. A repository gets the deletion in the
/// VM's last backup. Replicas cannot be changed without their disk, so the settings of the host's
/// other VMs carry it there.
public final class SentDomains {
  private final OperationContext context;
  private final RecordFolder folder;

  /// @param domain its UUID
  /// @param libvirt an address that selects its hypervisor
  /// @param deleted null while the domain exists
  /// @param withDisks `vm delete` has deleted it, so a domain that is still defined does not count
  record Sent(
      String domain, String libvirt, String to, @Nullable Instant deleted, boolean withDisks) {
    Sent deletedAt(@Nullable Instant time) {
      return new Sent(domain, libvirt, to, time, false);
    }

    String name() {
      return RecordFolder.hashed(domain + " " + to);
    }

    VmEvents.Deletion deletion() {
      return new VmEvents.Deletion(domain, Objects.requireNonNull(deleted));
    }
  }

  public SentDomains(OperationContext context) {
    this.context = context;
    this.folder = new RecordFolder(context.home().resolve("sent-domains"), ".json");
  }

  void add(String domain, String address, String to) throws IOException {
    String uri = address.contains("#") ? address.substring(0, address.indexOf('#') + 1) : null;
    Sent sent = new Sent(domain, (uri == null ? VmAddresses.LIBVIRT : uri) + "*", to, null, false);
    if (!folder.has(sent.name())
        || !Files.readString(folder.file(sent.name())).equals(ApiJson.compact(sent))) {
      store(sent);
    }
  }

  /// Records a `vm delete`. The next upkeep passes it on, and the next transfer undoes it.
  public void disksDeleted(String domain) throws IOException {
    for (Sent each : all()) {
      if (each.domain.equals(domain) && each.deleted == null) {
        store(new Sent(domain, each.libvirt, each.to, context.clock().instant(), true));
      }
    }
  }

  /// Oldest first.
  List<VmEvents.Deletion> deleted(String to) throws IOException {
    return deleted().stream().filter(each -> each.to.equals(to)).map(Sent::deletion).toList();
  }

  private List<Sent> deleted() throws IOException {
    return all().stream()
        .filter(each -> each.deleted != null)
        .sorted(Comparator.comparing(each -> each.deletion().at()))
        .toList();
  }

  private void store(Sent sent) throws IOException {
    folder.write(sent.name(), ApiJson.compact(sent));
  }

  private List<Sent> all() throws IOException {
    return folder.all(SentDomains::decode, file -> context.warn(file + " is damaged; delete it"));
  }

  private static Sent decode(String text) {
    try {
      if (!Stream.of("domain", "libvirt", "to")
          .map(ApiJson.mapper().readTree(text)::path)
          .allMatch(field -> field.isString())) {
        throw new IllegalArgumentException("a field is missing");
      }
      return ApiJson.read(text, Sent.class);
    } catch (JacksonException e) {
      throw new IllegalArgumentException(e);
    }
  }

  /// Compares the records with libvirt, and updates the repositories that are connected.
  public void update() throws IOException {
    if (!context.caller().has(Permission.ADMINISTER) || context.caller().isLimitedToPools()) {
      return;
    }
    try {
      compareAndMark();
    } catch (CancelledException e) {
      throw e;
    } catch (IOException | VarveException e) {
      // The snapshots of this upkeep must not depend on it.
      context.warn("deleted domains were not recorded: " + Problems.of(e).detail());
    }
  }

  private void compareAndMark() throws IOException {
    for (List<Sent> each : all().stream().collect(Collectors.groupingBy(Sent::libvirt)).values()) {
      compare(each);
    }
    for (List<Sent> each : deleted().stream().collect(Collectors.groupingBy(Sent::to)).values()) {
      Destination to = Destinations.parse(each.getFirst().to);
      if (!to.isRepository()) {
        forget(each.subList(0, Math.max(0, each.size() - VmEvents.MAX_ENTRIES)));
      } else if (!RepositoryAccess.of(context).has(to.name()) || mark(to, each)) {
        forget(each);
      }
    }
  }

  /// @param records of one hypervisor
  private void compare(List<Sent> records) throws IOException {
    Set<String> defined;
    try {
      defined = context.internals().mirrors().domains(records.getFirst().libvirt).keySet();
    } catch (RefusedException _) {
      // The checks report a hypervisor that cannot be reached.
      return;
    }
    List<Sent> gone = new ArrayList<>();
    for (Sent each : records) {
      if (defined.contains(each.domain) && each.deleted != null && !each.withDisks) {
        store(each.deletedAt(null));
      } else if (!defined.contains(each.domain) && each.deleted == null) {
        gone.add(each);
      }
    }
    if (records.stream().noneMatch(each -> defined.contains(each.domain)) && registered(gone) > 1) {
      // libvirt has lost its definitions, and a restore must start these VMs.
      forget(gone);
      return;
    }
    for (Sent each : gone) {
      store(each.deletedAt(context.clock().instant()));
    }
  }

  private long registered(List<Sent> records) {
    VmDirectory vms = context.internals().vmDirectory();
    return vms.list().stream()
        .flatMap(vm -> vms.guest(vm.name()).stream())
        .filter(guest -> records.stream().anyMatch(each -> each.domain.equals(guest.uuid())))
        .count();
  }

  private void forget(List<Sent> records) throws IOException {
    for (Sent each : records) {
      folder.delete(each.name());
    }
  }

  /// Returns false if the next upkeep must try again.
  private boolean mark(Destination to, List<Sent> records) {
    if (LocalDrive.absent(context, to).isPresent()) {
      return false;
    }
    try (Repository repository =
        RepositoryAccess.open(context, RepositoryAccess.writable(context, to.name()))) {
      BackupList list = repository.list();
      for (List<Backup> history : list.histories()) {
        Backup last = history.getLast();
        HostSettings old = HostSettings.parseOrNull(last.manifest().settings());
        for (Sent each : records) {
          if (old != null && old.domain().equals(each.domain)) {
            VmEvents events = old.eventsOrNone();
            VmEvents marked =
                new VmEvents(events.reverts(), events.ungrouped(), List.of(each.deletion()));
            repository.replaceSettings(
                last, ApiJson.compact(old.withEvents(marked)), last.manifest().keep());
          }
        }
      }
      return true;
    } catch (CancelledException e) {
      throw e;
    } catch (IOException | VarveException e) {
      context.warn(
          "%s does not record yet that a VM was deleted: %s"
              .formatted(to, Problems.of(e).detail()));
      return false;
    }
  }
}
