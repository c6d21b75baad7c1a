// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.libvirt;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.Optional;

/// The virtual networks of a [LibvirtConnection].
public final class LibvirtNetworks {
  /// @param xml its present definition
  public record Network(String xml, boolean active) {}

  /// @param xml its definition for the next start
  public record Stored(String xml, boolean active, boolean autostart, boolean persistent) {}

  /// A `virNetworkUpdateSection`.
  public enum Section {
    DHCP_HOST(4),
    DNS_HOST(10);

    private final int code;

    Section(int code) {
      this.code = code;
    }
  }

  /// `VIR_NETWORK_UPDATE_COMMAND_ADD_LAST`
  private static final int ADD_LAST = 3;

  /// `VIR_NETWORK_UPDATE_AFFECT_LIVE`
  private static final int AFFECT_LIVE = 1;

  /// `VIR_NETWORK_UPDATE_AFFECT_CONFIG`
  private static final int AFFECT_CONFIG = 2;

  /// `VIR_NETWORK_XML_INACTIVE`
  private static final int XML_INACTIVE = 1;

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

  /// Like [#find].
  public Optional<Stored> stored(String name) throws LibvirtException {
    return with(
        name,
        network -> {
          try (Arena arena = Arena.ofConfined()) {
            MemorySegment autostart = arena.allocate(ValueLayout.JAVA_INT);
            library.number(Call.NETWORK_AUTOSTART, network, autostart);
            return new Stored(
                library.takeText(Call.NETWORK_XML, network, XML_INACTIVE),
                library.number(Call.NETWORK_ACTIVE, network) > 0,
                autostart.get(ValueLayout.JAVA_INT, 0) != 0,
                library.number(Call.NETWORK_PERSISTENT, network) > 0);
          }
        });
  }

  /// Stores the definition of a network, and does not start it.
  public void define(String xml) throws LibvirtException {
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment text = arena.allocateFrom(xml);
      library.invoke(Call.FREE_NETWORK, library.pointer(Call.DEFINE_NETWORK, connection, text));
    }
  }

  /// Returns false if there is no network of that name.
  public boolean start(String name) throws LibvirtException {
    return with(name, network -> library.number(Call.START_NETWORK, network)).isPresent();
  }

  /// Returns false if there is no network of that name.
  public boolean enableAutostart(String name) throws LibvirtException {
    return with(name, network -> library.number(Call.SET_NETWORK_AUTOSTART, network, 1))
        .isPresent();
  }

  /// Adds an element to the running network, or to its stored definition. Returns false if there is
  /// no network of that name.
  ///
  /// @param parent the index of the `ip` element that gets a DHCP host; otherwise -1
  public boolean add(String name, Section section, int parent, String xml, boolean live)
      throws LibvirtException {
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment text = arena.allocateFrom(xml);
      int flags = live ? AFFECT_LIVE : AFFECT_CONFIG;
      return with(
              name,
              network ->
                  library.number(
                      Call.UPDATE_NETWORK, network, ADD_LAST, section.code, parent, text, flags))
          .isPresent();
    }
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
