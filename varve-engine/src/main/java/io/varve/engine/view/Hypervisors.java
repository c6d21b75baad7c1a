// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.view;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.vm.Comparison;
import io.varve.engine.vm.VmLink;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import org.jspecify.annotations.Nullable;

/// Asks the hypervisors that store VM definitions, about VMs that need not be registered. Every
/// method may be called from any thread and throws [io.varve.engine.VarveException].
public interface Hypervisors {
  /// The ids of the VMs that are not registered, by address: those of the system's libvirt, and of
  /// every hypervisor that has a registered VM.
  ///
  /// @param uri of one more libvirt to ask, whose failure is only a warning; or null
  SortedMap<String, String> unregistered(@Nullable String uri);

  /// See [VmLink#defaultConnection], for libvirt. Unreadable settings are only a warning.
  Optional<String> defaultUri(Map<String, String> environment);

  /// The most layers with which a disk of the VM at this address starts.
  int safeLayers(String address);

  /// Starts a registered VM, unless it is running.
  void start(String vm);

  /// Asks the guest to shut down, and waits for that. Does nothing if the VM is off.
  void shutDown(String vm, Duration timeout);

  /// Stops the VM as a power failure does. Does nothing if it is off.
  void powerOff(String vm);

  /// The name of the first pool whose directory has a file of the domain at an address.
  Optional<String> poolOf(String address);

  /// See [VmLink#surroundings], for a registered VM.
  VmLink.Surroundings surroundings(String vm);

  /// See [VmLink#restoreNetwork].
  Comparison restoreNetwork(
      String address, VmLink.Network network, boolean trusted, boolean dryRun);

  /// See [VmLink#restoreStoragePool]. Varve's home and pools are reserved.
  Comparison restoreStoragePool(String address, VmLink.UsedPool pool, boolean dryRun);

  /// Sets whether a registered VM starts when its host boots.
  void setAutostart(String vm, boolean on);

  /// See [io.varve.engine.vm.VmFactory#previewWithheld], for the domain at an address.
  List<VmCloneChange> previewWithheld(String address);

  /// The name of this host.
  String hostName();
}
