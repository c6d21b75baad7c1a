// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.view;

import io.varve.engine.ProgressListener;
import io.varve.engine.Varve;
import io.varve.engine.model.PoolView;
import java.util.List;
import java.util.Set;

/// Makes views of an engine. A view shares the engine's catalog, caches and open chains.
public interface EngineViews {
  /// @param engine from [Varve#open], or a view
  static EngineViews of(Varve engine) {
    return (EngineViews) engine;
  }

  /// A view with its own listener. It is cheap, and closing it does nothing.
  ///
  /// @param progress receives the progress and warnings of calls on the view
  /// @param pools the names of the only pools that exist in the view; empty for all pools
  Varve view(ProgressListener progress, Set<String> pools);

  /// Like [#view], for one command. Its calls share what they have read about the host's VMs, so a
  /// list of VMs may be half a minute old. An operation always reads its own VM again.
  Varve forCommand(ProgressListener progress, Set<String> pools);

  /// The names of the pools that have a disk of this name. Opens no image.
  List<String> poolsWithDisk(String name);

  /// The names of the pools of a VM's recorded disks; empty for an unknown VM. Does not ask the VM.
  List<String> poolsOfVm(String name);

  /// Discards what this command has read about the host.
  void renewHostView();

  /// The names of all pools. Reads none of them.
  List<String> poolNames();

  /// Like [io.varve.engine.Pools#list], which opens every file of every pool to count its space.
  /// Here the allocated bytes are 0.
  List<PoolView> poolsWithoutSpace();

  VmDirectory vmDirectory();

  Hypervisors hypervisors();

  Mirrors mirrors();

  Inspection inspection();
}
