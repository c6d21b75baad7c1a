// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.libvirt;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.Optional;

/// The virtual networks of a [LibvirtConnection].
public final class LibvirtNetworks {
  /// @param xml its present definition
  public record Network(String xml, boolean active) {}

  private interface Use<T> {
    T of(MemorySegment network) throws LibvirtException;
  }

  private final Library library;
  private final MemorySegment connection;

  LibvirtNetworks(Library library, MemorySegment connection) {
    this.library = library;
    this.connection = connection;
  }

  /// Empty if there is no network of that name, or the daemon has no network driver.
  public Optional<Network> find(String name) throws LibvirtException {
    return with(
        name,
        network ->
            new Network(
                library.takeText(Call.NETWORK_XML, network, 0),
                library.number(Call.NETWORK_ACTIVE, network) > 0));
  }

  /// Starts a network without storing its definition. It outlives the connection.
  public void startTransient(String xml) throws LibvirtException {
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment text = arena.allocateFrom(xml);
      library.invoke(
          Call.FREE_NETWORK, library.pointer(Call.CREATE_TRANSIENT_NETWORK, connection, text));
    }
  }

  /// Stops a network, which removes a transient one. Returns false if there is none of that name.
  public boolean destroy(String name) throws LibvirtException {
    return with(name, network -> library.number(Call.DESTROY_NETWORK, network)).isPresent();
  }

  private <T> Optional<T> with(String name, Use<T> use) throws LibvirtException {
    MemorySegment network;
    try (Arena arena = Arena.ofConfined()) {
      network = library.pointer(Call.LOOKUP_NETWORK, connection, arena.allocateFrom(name));
    } catch (LibvirtException e) {
      if (e.code() == LibvirtException.NO_NETWORK
          || e.code() == LibvirtException.NO_SUPPORT
          || String.valueOf(e.getMessage()).contains("virtnetworkd")) {
        return Optional.empty();
      }
      throw e;
    }
    try {
      return Optional.of(use.of(network));
    } finally {
      library.invoke(Call.FREE_NETWORK, network);
    }
  }
}
