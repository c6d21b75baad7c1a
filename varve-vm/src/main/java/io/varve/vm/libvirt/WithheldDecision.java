// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.model.VmCloneChange.Effect;
import io.varve.engine.model.VmCloneChange.Kind;
import io.varve.engine.vm.NewVm;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmState;
import io.varve.ffi.libvirt.LibvirtException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.w3c.dom.Element;

/// What follows from the [WithheldRecord] of a defined domain, until the user has decided.
record WithheldDecision(Domain domain) {
  /// What the user has yet to decide on.
  List<VmCloneChange> pending(Definition stored) throws LibvirtException {
    WithheldRecord record = new WithheldRecord(stored.root());
    List<VmCloneChange> pending = new ArrayList<>();
    record.missing().forEach(item -> pending.add(item.pending(address())));
    if (record.defersAutostart()
        && record.missingProtections().isEmpty()
        && !domain.calls().autostart()) {
      pending.add(
          new VmCloneChange(
              Kind.DROPPED,
              "autostart",
              "it was left off while a protection was missing",
              new VmCloneChange.Withheld("", Effect.FUNCTION, true, "")));
    }
    return pending;
  }

  /// See [io.varve.engine.vm.VmFactory#previewWithheld]. Each writable disk counts as restored.
  List<VmCloneChange> preview() throws VmException, LibvirtException {
    Definition stored = new StoredDefinition(domain).read();
    Map<String, Path> disks = new HashMap<>();
    stored.disks().stream()
        .filter(disk -> disk.writable() && disk.element().getAttribute("device").equals("disk"))
        .forEach(disk -> disks.put(disk.device(), Path.of("/")));
    return new DomainBuilder(new NewVm(stored.xml(), disks, List.of(), false, false))
        .changes().stream().filter(change -> change.withheld() != null).toList();
  }

  void requireProtections() throws VmException, LibvirtException {
    List<WithheldItem> missing =
        new WithheldRecord(new StoredDefinition(domain).read().root()).missingProtections();
    if (!missing.isEmpty()) {
      throw new VmException(
          "'%s' is not started, because its restore has withheld a protection: %s"
              .formatted(
                  domain.name(),
                  missing.stream().map(WithheldItem::label).collect(Collectors.joining("; "))),
          "Add it or accept its loss, with the command that 'varve status' shows.");
    }
  }

  /// While a protection is missing, the flag is only recorded.
  void setAutostart(boolean on) throws LibvirtException {
    StoredDefinition stored = new StoredDefinition(domain);
    Definition definition = stored.read();
    WithheldRecord record = new WithheldRecord(definition.root());
    boolean defers = on && !record.missingProtections().isEmpty();
    if (!defers) {
      domain.calls().setAutostart(on);
    }
    if (defers != record.defersAutostart()) {
      record.write(record.missing(), defers);
      stored.write(definition);
    }
  }

  /// See [io.varve.engine.vm.VmFactory#decideWithheld].
  List<VmCloneChange> decide(boolean trust, Map<String, String> networks) throws LibvirtException {
    StoredDefinition stored = new StoredDefinition(domain);
    Definition definition = stored.read();
    WithheldRecord record = new WithheldRecord(definition.root());
    if (!record.exists()) {
      return List.of();
    }
    boolean autostart = record.defersAutostart();
    List<VmCloneChange> changes = new ArrayList<>();
    List<WithheldItem> added = new ArrayList<>();
    List<WithheldItem> left = new ArrayList<>();
    String done = domain.state() == VmState.OFF ? "added" : "added, from the VM's next start";
    List<WithheldItem> missing = record.missing();
    record.write(List.of(), false);
    changes.addAll(mapNetworks(missing, networks));
    for (WithheldItem item : missing) {
      if (!trust) {
        changes.add(new VmCloneChange(Kind.DROPPED, item.label(), accepted(item)));
      } else if (new ItemMerge(definition.root()).add(item)) {
        added.add(item);
        changes.add(new VmCloneChange(Kind.CHANGED, item.label(), done));
      } else {
        left.add(item);
        changes.add(
            item.isApplicable()
                ? item.change("another disk has its device")
                : item.pending(address()));
      }
    }
    changes.addAll(
        DisplayPasswords.restore(
            definition,
            DisplayPasswords.withPasswordsOf(added, DisplayPasswords.comments(definition)),
            null,
            address()));
    boolean defers = autostart && left.stream().anyMatch(it -> it.effect() == Effect.PROTECTION);
    record.write(left, defers);
    stored.write(definition);
    if (autostart && !defers) {
      domain.calls().setAutostart(true);
      changes.add(new VmCloneChange(Kind.CHANGED, "autostart", "enabled"));
    }
    return changes;
  }

  /// The restore that has withheld an interface may have mapped it already. So a name that is a new
  /// one stays, or a repeated command would undo an exchange of two networks.
  private List<VmCloneChange> mapNetworks(List<WithheldItem> items, Map<String, String> networks)
      throws LibvirtException {
    Map<String, String> names = new HashMap<>(networks);
    names.keySet().removeAll(networks.values());
    List<Element> cards =
        items.stream()
            .filter(item -> item.isWhole() && item.name().equals("interface"))
            .map(WithheldItem::element)
            .toList();
    return new HostNetworks(domain.uri(), domain.connection()).rename(cards, names);
  }

  private DomainAddress address() {
    return new DomainAddress(domain.uri(), domain.name());
  }

  private static String accepted(WithheldItem item) {
    return item.name().equals("tpm") && item.parts().contains("backend/encryption")
        ? "accepted; libvirt cannot read the TPM's encrypted state, so remove that before a start"
        : "accepted";
  }
}
