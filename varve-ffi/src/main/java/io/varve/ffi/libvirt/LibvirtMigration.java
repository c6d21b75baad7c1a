// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.libvirt;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.Map;

/// The calls for the live migration of a domain. Threads are as in [LibvirtConnection].
public final class LibvirtMigration {
  // virDomainMigrateFlags
  public static final int LIVE = 1;
  public static final int PEER_TO_PEER = 2;
  public static final int TUNNELLED = 4;
  public static final int PERSIST_DESTINATION = 8;
  public static final int UNDEFINE_SOURCE = 16;
  public static final int UNSAFE = 512;
  public static final int ABORT_ON_ERROR = 4096;
  public static final int AUTO_CONVERGE = 8192;

  /// `VIR_MIGRATE_PARAM_DEST_XML`
  public static final String DESTINATION_XML = "destination_xml";

  /// `VIR_MIGRATE_PARAM_PERSIST_XML`
  public static final String PERSISTENT_XML = "persistent_xml";

  private static final int PAUSED_MIGRATION = 2;
  private static final int PAUSED_STARTING_UP = 11;
  private static final int SHUTOFF_MIGRATED = 4;
  private static final int OPERATION_MIGRATION_OUT = 5;

  /// `virDomainJobInfo` is an `int` and eleven 64-bit numbers.
  private static final int JOB_INFO_LONGS = 12;

  private static final int DATA_PROCESSED = 4;
  private static final int DATA_REMAINING = 5;

  private final Library library;
  private final LibvirtDomain domain;

  LibvirtMigration(Library library, LibvirtDomain domain) {
    this.library = library;
    this.domain = domain;
  }

  /// Why a domain is in its state.
  public enum Cause {
    STARTING,
    PAUSED_FOR_MIGRATION,
    MIGRATED,
    OTHER
  }

  /// `virDomainGetState`
  public Cause cause() throws LibvirtException {
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment result = arena.allocate(JAVA_INT);
      LibvirtState state = domain.state(result);
      int reason = result.get(JAVA_INT, 0);
      if (state == LibvirtState.PAUSED && reason == PAUSED_STARTING_UP) {
        return Cause.STARTING;
      }
      if (state == LibvirtState.PAUSED && reason == PAUSED_MIGRATION) {
        return Cause.PAUSED_FOR_MIGRATION;
      }
      return state == LibvirtState.SHUTOFF && reason == SHUTOFF_MIGRATED
          ? Cause.MIGRATED
          : Cause.OTHER;
    }
  }

  /// True while libvirt migrates an active domain away, for any client.
  public boolean isOutgoing() throws LibvirtException {
    try {
      return domain.jobOperation() == OPERATION_MIGRATION_OUT;
    } catch (LibvirtException e) {
      // libvirt's test driver has no jobs.
      if (e.code() == LibvirtException.NO_SUPPORT) {
        return false;
      }
      throw e;
    }
  }

  public record Bytes(long processed, long remaining) {}

  /// `virDomainGetJobInfo`
  public Bytes bytes() throws LibvirtException {
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment info = jobInfo(arena);
      return new Bytes(
          info.getAtIndex(JAVA_LONG, DATA_PROCESSED), info.getAtIndex(JAVA_LONG, DATA_REMAINING));
    }
  }

  /// `virDomainGetJobInfo`: true unless its type is `VIR_DOMAIN_JOB_NONE`.
  boolean hasJobInfo() throws LibvirtException {
    try (Arena arena = Arena.ofConfined()) {
      return jobInfo(arena).get(JAVA_INT, 0) != 0;
    }
  }

  private MemorySegment jobInfo(Arena arena) throws LibvirtException {
    MemorySegment pointer = domain.pointer();
    MemorySegment info = arena.allocate(JAVA_LONG, JOB_INFO_LONGS);
    library.number(Call.JOB_INFO, pointer, info);
    return info;
  }

  /// `virDomainAbortJob`
  public void abort() throws LibvirtException {
    MemorySegment pointer = domain.pointer();
    library.number(Call.ABORT_JOB, pointer);
  }

  /// `virDomainMigrateToURI3`: returns when the migration has ended.
  ///
  /// @param uri by which the source's daemon reaches the target's
  public void migrate(String uri, Map<String, String> parameters, int flags)
      throws LibvirtException {
    MemorySegment pointer = domain.pointer();
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment array = arena.allocate(ADDRESS);
      MemorySegment count = arena.allocate(JAVA_INT);
      MemorySegment capacity = arena.allocate(JAVA_INT);
      MemorySegment target = arena.allocateFrom(uri);
      try {
        for (Map.Entry<String, String> each : parameters.entrySet()) {
          MemorySegment name = arena.allocateFrom(each.getKey());
          MemorySegment value = arena.allocateFrom(each.getValue());
          library.number(Call.ADD_PARAMETER, array, count, capacity, name, value);
        }
        MemorySegment typed = array.get(ADDRESS, 0);
        int length = count.get(JAVA_INT, 0);
        library.number(Call.MIGRATE, pointer, target, typed, length, flags);
      } finally {
        library.invoke(Call.FREE_PARAMETERS, array.get(ADDRESS, 0), count.get(JAVA_INT, 0));
      }
    }
  }
}
