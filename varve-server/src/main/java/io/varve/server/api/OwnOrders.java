// SPDX-License-Identifier: Apache-2.0
package io.varve.server.api;

import io.varve.engine.VarveException;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.server.client.ServerOrders;
import io.varve.server.disk.DiskOrders;
import io.varve.server.disk.GuestReverts;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The orders of the server's own verbs. They are refused as those of other programs are, which
/// [OpenDisks] answers.
final class OwnOrders implements ServerOrders {
  private interface Order<T> {
    T take() throws IOException;
  }

  private final DiskOrders orders;
  private final GuestReverts reverts;

  OwnOrders(DiskOrders orders, GuestReverts reverts) {
    this.orders = orders;
    this.reverts = reverts;
  }

  private static <T> T take(Order<T> order) throws VmException {
    try {
      return order.take();
    } catch (VarveException e) {
      throw new VmException(e.reason(), e.cure(), e);
    } catch (IOException | RuntimeException e) {
      throw new VmException(String.valueOf(e), "", e);
    }
  }

  @Override
  public Open open() throws VmException {
    return take(() -> {
      // Asked first: a disk that is open by then is in the list.
      boolean opening = orders.isOpening();
      boolean beginning = orders.isBeginning();
      return new Open(orders.list().stream().map(OwnOrders::disk).toList(), opening, beginning);
    });
  }

  private static Disk disk(DiskOrders.Shown shown) {
    return new Disk(shown.address(), new VmDisk(shown.key(), shown.file(), shown.writable()));
  }

  @Override
  public Duration switchTo(List<NewLayer> layers) throws VmException {
    List<DiskOrders.Switch> switches =
        layers.stream()
            .map(each -> new DiskOrders.Switch(each.disk().device(), each.file(), each.id()))
            .toList();
    return take(() -> Duration.ofNanos(orders.switchTo(switches)));
  }

  @Override
  public boolean lookAgain(String device) throws VmException {
    return take(() -> orders.lookAgain(device));
  }

  @Override
  public void settle() throws VmException {
    take(() -> {
      orders.settle();
      return true;
    });
  }

  @Override
  public void keep(List<String> disks) throws VmException {
    take(() -> {
      reverts.keep(disks);
      return true;
    });
  }

  @Override
  public void revert(String vm, List<String> disks, String snapshot, @Nullable String keepAs)
      throws VmException {
    take(() -> {
      reverts.revert(vm, disks, snapshot, keepAs);
      return true;
    });
  }
}
