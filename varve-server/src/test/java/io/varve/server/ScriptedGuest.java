// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmLink;
import io.varve.engine.vm.VmState;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;

/// A guest at the address `scripted:SOCKET` that has the disk `p/a` from that socket. It records
/// what it is told, and can refuse one command.
public final class ScriptedGuest implements VmLink {
  static final List<String> COMMANDS = new CopyOnWriteArrayList<>();
  static volatile String refused = "";
  static volatile VmState state = VmState.RUNNING;

  static void boot() {
    COMMANDS.clear();
    refused = "";
    state = VmState.RUNNING;
  }

  @Override
  public String scheme() {
    return "scripted";
  }

  @Override
  public RunningVm connect(String socket) {
    InvocationHandler calls =
        (proxy, method, arguments) ->
            switch (method.getName()) {
              case "state" -> state;
              case "served" -> List.of(new ServedDisk("vda", "p/a", Path.of(socket)));
              case "disks", "files" -> List.of();
              case "pause", "reset", "resume" -> command(method.getName());
              default ->
                  method.isDefault()
                      ? InvocationHandler.invokeDefault(proxy, method, arguments)
                      : null;
            };
    return (RunningVm)
        Proxy.newProxyInstance(
            getClass().getClassLoader(), new Class<?>[] {RunningVm.class}, calls);
  }

  /// A refused pause takes effect, like one whose answer is lost.
  private static Object command(String name) throws VmException {
    state = name.equals("pause") ? VmState.PAUSED : state;
    if (name.equals(refused)) {
      throw new VmException("the monitor does not answer", "");
    }
    state = name.equals("resume") ? VmState.RUNNING : state;
    COMMANDS.add(name);
    return null;
  }

  @Override
  public List<String> addressesOf(long process) {
    return List.of();
  }
}
