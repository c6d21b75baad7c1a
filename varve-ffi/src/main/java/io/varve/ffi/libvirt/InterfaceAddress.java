// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.libvirt;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.List;

/// An IP address of a guest.
///
/// @param mac of its interface; empty if that has none
public record InterfaceAddress(String mac, String address) {
  /// `virDomainInterface` has a name, a MAC address, a count and an array, each padded to a word.
  private static final long INTERFACE_WORDS = 4;

  /// `virDomainIPAddress` has a type, a text and a prefix length.
  private static final long ADDRESS_WORDS = 3;

  /// `virDomainInterfaceAddresses`
  ///
  /// @param agent ask the guest's agent, and not the DHCP server of libvirt
  @SuppressWarnings("restricted")
  static List<InterfaceAddress> of(Library library, MemorySegment domain, boolean agent)
      throws LibvirtException {
    long word = ADDRESS.byteSize();
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment array = arena.allocate(ADDRESS);
      int count = library.number(Call.INTERFACE_ADDRESSES, domain, array, agent ? 1 : 0, 0);
      MemorySegment entries = array.get(ADDRESS, 0).reinterpret(count * word);
      List<InterfaceAddress> all = new ArrayList<>();
      for (int i = 0; i < count; i++) {
        MemorySegment entry = entries.getAtIndex(ADDRESS, i).reinterpret(INTERFACE_WORDS * word);
        int length = entry.get(JAVA_INT, 2 * word);
        MemorySegment addresses =
            entry.getAtIndex(ADDRESS, 3).reinterpret(length * ADDRESS_WORDS * word);
        for (int j = 0; j < length; j++) {
          all.add(
              new InterfaceAddress(
                  Library.text(entry.getAtIndex(ADDRESS, 1)),
                  Library.text(addresses.getAtIndex(ADDRESS, j * ADDRESS_WORDS + 1))));
        }
        library.invoke(Call.FREE_INTERFACE, entry);
      }
      library.invoke(Call.FREE, entries);
      return all;
    }
  }
}
