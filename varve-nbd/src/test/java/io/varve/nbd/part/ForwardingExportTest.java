// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd.part;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.nbd.Export;
import java.lang.reflect.Array;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;

class ForwardingExportTest {
  private final List<String> calls = new ArrayList<>();

  /// Notes each call, and answers each question with yes.
  private final Export disk =
      (Export)
          Proxy.newProxyInstance(
              Export.class.getClassLoader(),
              new Class<?>[] {Export.class},
              (_, method, _) -> {
                calls.add(method.getName());
                Class<?> type = method.getReturnType();
                return type == boolean.class ? true : zeroOf(type);
              });

  private static Object zeroOf(Class<?> type) {
    return type == void.class ? null : Array.get(Array.newInstance(type, 1), 0);
  }

  /// The compiler misses a forgotten method that has a default.
  @Test
  void eachCallReachesTheDisk() throws ReflectiveOperationException {
    Export wrapper = new ForwardingExport(disk) {};
    for (Method method : Export.class.getMethods()) {
      calls.clear();
      method.invoke(
          wrapper,
          Arrays.stream(method.getParameterTypes()).map(ForwardingExportTest::zeroOf).toArray());
      assertThat(calls).containsExactly(method.getName());
    }
  }

  @Test
  void aPartOfAResizableDiskOffersNoResize() {
    assertThat(new PartOfDisk(disk, 512, false).resizable()).isFalse();
  }
}
