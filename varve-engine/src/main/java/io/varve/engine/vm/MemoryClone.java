// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.nio.file.Path;
import java.time.InstantSource;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// Starts a clone from the saved memory of its original. Thread-safe.
public interface MemoryClone {

  /// Refuses a guest whose memory no clone can resume. The clone need not exist yet.
  ///
  /// @param definition the one that the original runs with
  /// @param memory null if it is yet to be saved
  /// @param offline the clone gets no network
  void requirePossible(String definition, @Nullable Path memory, boolean offline)
      throws VmException;

  /// Refuses a memory that does not fit the clone's stored definition. The clone may be running.
  ///
  /// @return a warning for each check that this host cannot run
  List<String> check(SavedMemory memory) throws VmException;

  /// Sets all links down in the stored definition.
  void disconnect() throws VmException;

  /// Starts the guest without a connection. It stays without one, also after a restart, until
  /// [#connect] has succeeded.
  ///
  /// @param paused the guest waits for [GuestControl#resume]
  void load(SavedMemory memory, boolean paused) throws VmException;

  /// Gives the guest of [#load] its clock and its own identity, and then its own network cards.
  ///
  /// @return why a clone without network cards keeps its original's identity
  /// @throws VmException if a clone with network cards stays disconnected
  Optional<String> connect(SavedMemory memory, String hostName, InstantSource clock)
      throws VmException;
}
