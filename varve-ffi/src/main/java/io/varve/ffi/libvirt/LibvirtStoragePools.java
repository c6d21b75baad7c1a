// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.libvirt;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.ArrayList;
import java.util.List;

/// The storage pools of a [LibvirtConnection]. A method that takes a name throws
/// [LibvirtException#NO_STORAGE_POOL] if there is no such pool.
public final class LibvirtStoragePools {
  public record State(boolean active, boolean autostart, boolean persistent) {}

  private interface Use<T> {
    T of(MemorySegment pool) throws LibvirtException;
  }

  private final Library library;
  private final MemorySegment connection;

  LibvirtStoragePools(Library library, MemorySegment connection) {
    this.library = library;
    this.connection = connection;
  }

  /// The definitions of all pools; none if the daemon has no storage driver.
  public List<String> definitions() throws LibvirtException {
    List<MemorySegment> pools = new ArrayList<>();
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment array = arena.allocate(ValueLayout.ADDRESS);
      int count = library.number(Call.POOLS, connection, array, 0);
      MemorySegment entries =
          array.get(ValueLayout.ADDRESS, 0).reinterpret(count * ValueLayout.ADDRESS.byteSize());
      for (int i = 0; i < count; i++) {
        pools.add(entries.getAtIndex(ValueLayout.ADDRESS, i));
      }
      library.invoke(Call.FREE, entries);
      List<String> definitions = new ArrayList<>();
      for (MemorySegment pool : pools) {
        definitions.add(library.takeText(Call.POOL_XML, pool, 0));
      }
      return definitions;
    } catch (LibvirtException e) {
      if (e.code() == LibvirtException.NO_SUPPORT
          || String.valueOf(e.getMessage()).contains("virtstoraged")) {
        return List.of();
      }
      throw e;
    } finally {
      pools.forEach(pool -> library.invoke(Call.FREE_POOL, pool));
    }
  }

  /// The definition of a pool, active or not.
  public String definition(String name) throws LibvirtException {
    return with(name, pool -> library.takeText(Call.POOL_XML, pool, 0));
  }

  public State state(String name) throws LibvirtException {
    return with(
        name,
        pool -> {
          try (Arena arena = Arena.ofConfined()) {
            MemorySegment autostart = arena.allocate(ValueLayout.JAVA_INT);
            library.number(Call.POOL_AUTOSTART, pool, autostart);
            return new State(
                library.number(Call.POOL_ACTIVE, pool) > 0,
                autostart.get(ValueLayout.JAVA_INT, 0) != 0,
                library.number(Call.POOL_PERSISTENT, pool) > 0);
          }
        });
  }

  /// Stores the definition of a pool, and neither builds nor starts it.
  public void define(String xml) throws LibvirtException {
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment text = arena.allocateFrom(xml);
      library.invoke(Call.FREE_POOL, library.pointer(Call.DEFINE_POOL, connection, text, 0));
    }
  }

  /// Creates the storage of a pool, such as its directory.
  public void build(String name) throws LibvirtException {
    with(name, pool -> library.number(Call.BUILD_POOL, pool, 0));
  }

  public void start(String name) throws LibvirtException {
    with(name, pool -> library.number(Call.START_POOL, pool, 0));
  }

  public void enableAutostart(String name) throws LibvirtException {
    with(name, pool -> library.number(Call.SET_POOL_AUTOSTART, pool, 1));
  }

  private <T> T with(String name, Use<T> use) throws LibvirtException {
    MemorySegment pool;
    try (Arena arena = Arena.ofConfined()) {
      pool = library.pointer(Call.LOOKUP_POOL, connection, arena.allocateFrom(name));
    }
    try {
      return use.of(pool);
    } finally {
      library.invoke(Call.FREE_POOL, pool);
    }
  }
}
