// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import io.varve.engine.vm.Freeze;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.SwitchOrder;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmLink;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.util.List;
import java.util.Map;
import java.util.ServiceLoader;
import java.util.concurrent.ConcurrentHashMap;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.function.Executable;

/// Reaches a real VM as `hooked:ADDRESS`, and lets a test act between the steps of a switch.
public final class HookedLink implements VmLink {
  private static final Map<String, Executable> AFTER = new ConcurrentHashMap<>();

  /// Acts once, when the guest is about to freeze its file systems.
  static void beforeFreezing(Executable act) {
    AFTER.put("freeze", act);
  }

  /// Acts once, when the guest has frozen them.
  static void whenFrozen(Executable act) {
    AFTER.put("begin", act);
  }

  /// Acts once, when the guest was told to thaw them.
  static void afterThawing(Executable act) {
    AFTER.put("end", act);
  }

  /// Acts once, when the hypervisor has paused the guest and switched, and the server has not.
  static void betweenWriters(Executable act) {
    AFTER.put("whilePaused", act);
  }

  private static SwitchOrder hooked(SwitchOrder order) {
    SwitchOrder.Step real = order.whilePaused();
    Executable act = real == null ? null : AFTER.remove("whilePaused");
    if (act == null) {
      return order;
    }
    SwitchOrder.Step step =
        () -> {
          Assertions.assertDoesNotThrow(act);
          real.run();
        };
    return new SwitchOrder(
        order.quiesce(), order.memory(), order.freezeTimeout(), step, order.reserve());
  }

  @Override
  public String scheme() {
    return "hooked";
  }

  @Override
  public RunningVm connect(String where) throws VmException {
    VmLink link =
        ServiceLoader.load(VmLink.class).stream()
            .map(ServiceLoader.Provider::get)
            .filter(each -> where.startsWith(each.scheme() + ":"))
            .findFirst()
            .orElseThrow();
    return hooked(RunningVm.class, link.connect(where.substring(where.indexOf(':') + 1)));
  }

  private static <T> T hooked(Class<T> type, T real) {
    InvocationHandler calls =
        (_, method, arguments) -> {
          try {
            if (method.getName().equals("switchTo")) {
              arguments[1] = hooked((SwitchOrder) arguments[1]);
            }
            Object answer = method.invoke(real, arguments);
            Executable act = AFTER.remove(method.getName());
            if (act != null) {
              act.execute();
            }
            return answer instanceof Freeze freeze ? hooked(Freeze.class, freeze) : answer;
          } catch (InvocationTargetException e) {
            throw e.getCause();
          }
        };
    return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, calls));
  }

  @Override
  public List<String> addressesOf(long process) {
    return List.of();
  }
}
