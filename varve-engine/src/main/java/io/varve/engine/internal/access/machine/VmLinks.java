// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.engine.vm.DiskClient;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFactory;
import io.varve.engine.vm.VmIdentity;
import io.varve.engine.vm.VmLink;
import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.ServiceLoader;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;

/// The available hypervisor drivers, loaded on first use.
final class VmLinks {
  private static final Set<VmLink> USED = ConcurrentHashMap.newKeySet();

  private VmLinks() {}

  /// Loads no driver.
  static void closeIdle() {
    USED.forEach(VmLink::closeIdle);
  }

  private static final class Found {
    static final Map<String, VmLink> BY_SCHEME = load();

    private static Map<String, VmLink> load() {
      Map<String, VmLink> links = new LinkedHashMap<>();
      ServiceLoader.load(VmLink.class, VmLink.class.getClassLoader())
          .forEach(link -> links.put(link.scheme(), link));
      return links;
    }
  }

  /// @throws InvalidRequestException if no driver accepts the address
  static VmLink of(String address) {
    int colon = address.indexOf(':');
    VmLink link = colon < 0 ? null : Found.BY_SCHEME.get(address.substring(0, colon));
    if (link == null || colon + 1 == address.length()) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "'" + address + "' is not a VM address",
          "Write one of " + String.join(", ", schemes()));
    }
    USED.add(link);
    return link;
  }

  private static List<String> schemes() {
    return Stream.concat(
            Found.BY_SCHEME.keySet().stream().map(scheme -> scheme + ":"),
            Stream.of(ServerAddress.SCHEME))
        .map(scheme -> scheme + "WHERE")
        .toList();
  }

  static boolean storesDefinitions(String address) {
    VmLink link = Found.BY_SCHEME.get(address.substring(0, Math.max(0, address.indexOf(':'))));
    return link != null && link.storesDefinitions();
  }

  /// See [VmLink#identities].
  static List<VmIdentity> identities(String address) throws VmException {
    return of(address).identities(address.substring(address.indexOf(':') + 1));
  }

  /// Returns the factory for the VM at an address such as `libvirt:shop`. See [VmLink#factory].
  static VmFactory factory(String address) throws VmException {
    return of(address).factory(address.substring(address.indexOf(':') + 1));
  }

  /// Empty if no driver recognizes the definition. See [VmLink#summarize].
  static Optional<VmFactory.Summary> summarize(String definition) throws VmException {
    for (VmLink link : Found.BY_SCHEME.values()) {
      Optional<VmFactory.Summary> summary = link.summarize(definition);
      if (summary.isPresent()) {
        return summary;
      }
    }
    return Optional.empty();
  }

  static RunningVm connect(String address) throws VmException {
    return of(address).connect(address.substring(address.indexOf(':') + 1));
  }

  /// Returns the candidate addresses of the VM in a process that has a disk open.
  static List<String> addressesOf(long process) {
    return Found.BY_SCHEME.values().stream()
        .flatMap(link -> link.addressesOf(process).stream())
        .toList();
  }

  /// See [VmLink#diskClients].
  static List<DiskClient> diskClients(String text) throws IOException {
    List<DiskClient> clients = new ArrayList<>();
    for (VmLink link : Found.BY_SCHEME.values()) {
      clients.addAll(link.diskClients(text));
    }
    return clients;
  }

  /// The address of another VM on the same hypervisor.
  static String addressBeside(String address, String name) {
    int colon = address.indexOf(':');
    return address.substring(0, colon + 1) + of(address).beside(address.substring(colon + 1), name);
  }
}
