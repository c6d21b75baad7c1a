// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import static io.varve.testkit.vhost.BlockDriver.DISCARD;
import static io.varve.testkit.vhost.BlockDriver.FLUSH;
import static io.varve.testkit.vhost.BlockDriver.GET_ID;
import static io.varve.testkit.vhost.BlockDriver.READ;
import static io.varve.testkit.vhost.BlockDriver.WRITE;
import static io.varve.testkit.vhost.BlockDriver.WRITE_ZEROES;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.SeededTest;
import io.varve.testkit.vhost.BlockDriver;
import io.varve.testkit.vhost.BlockDriver.Buffer;
import io.varve.testkit.vhost.DriverRing;
import io.varve.testkit.vhost.FrontEndSocket;
import io.varve.testkit.vhost.VhostFrontEnd;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.random.RandomGenerator;
import java.util.stream.Stream;

/// Damages rings and requests before and while the back end reads them. Whatever they contain, it
/// must stay inside guest memory and the disk, throw nothing unexpected, and stop when asked.
class RingFuzzTest extends VhostTestBase {
  private static final int GUESTS = 25;
  private static final int[] TYPES = {
    READ, READ, WRITE, WRITE, FLUSH, GET_ID, DISCARD, WRITE_ZEROES
  };

  @SeededTest(4)
  void aDamagedRingHarmsOnlyItsGuest(RandomGenerator random) throws IOException {
    for (int guest = 0; guest < GUESTS; guest++) {
      bed.listen();
      device.readOnly = random.nextInt(8) == 0;
      VhostFrontEnd.Option[] options =
          Arrays.stream(VhostFrontEnd.Option.values())
              .filter(_ -> random.nextInt(3) == 0)
              .toArray(VhostFrontEnd.Option[]::new);
      try (VhostFrontEnd vm = start(options)) {
        if (random.nextBoolean()) {
          vm.startLogging();
        }
        run(vm, random);
        vm.ram().assertMarginsUntouched();
      }
    }
    assertThat(device.calls).as("the requests that were still valid").isNotEmpty();
    assertThat(bed.log).anyMatch(line -> line.contains("has stopped"));
  }

  private static void run(VhostFrontEnd vm, RandomGenerator random) throws IOException {
    BlockDriver disk = vm.disk();
    DriverRing ring = disk.ring();
    List<Buffer> structures = new ArrayList<>();
    int[] heads = new int[16];
    for (int i = 0; i < heads.length; i++) {
      BlockDriver.Request request = request(disk, random);
      heads[i] = request.head();
      structures.add(request.buffers().getFirst());
      structures.add(new Buffer(request.buffers().get(1).address(), 16, false));
      // Its indirect table, if it has one.
      structures.add(new Buffer(vm.ram().allocate(0, 16) - 48, 48, false));
      structures.add(new Buffer(ring.tableAddress + 16L * request.head(), 16, false));
    }
    structures.add(new Buffer(ring.availableAddress, 32, false));
    structures.add(new Buffer(ring.usedAddress, 8, false));
    Mutator mutator = new Mutator(random);
    for (int round = 0; round < 3; round++) {
      for (int i = random.nextInt(12); i >= 0; i--) {
        Buffer target = structures.get(random.nextInt(structures.size()));
        mutator.mutate(vm.ram().at(target.address(), target.length()).buffer(0, target.length()));
      }
      if (round == 0) {
        ring.offer(heads);
      }
      // Each of these is a round trip, during which the queue runs.
      switch (random.nextInt(3)) {
        case 0 -> vm.socket().sync();
        case 1 -> vm.connect();
        default -> {
          vm.pause();
          vm.resume();
        }
      }
    }
    vm.pause();
  }

  private static BlockDriver.Request request(BlockDriver disk, RandomGenerator random) {
    int type = TYPES[random.nextInt(TYPES.length)];
    long sector = random.nextInt(FakeDevice.SIZE / 512);
    Buffer[] data =
        switch (type) {
          case READ ->
              Stream.generate(() -> disk.target(512))
                  .limit(random.nextInt(1, 4))
                  .toArray(Buffer[]::new);
          case WRITE ->
              Stream.generate(() -> disk.source(new byte[512]))
                  .limit(random.nextInt(1, 4))
                  .toArray(Buffer[]::new);
          case GET_ID -> new Buffer[] {disk.target(20)};
          case FLUSH -> new Buffer[0];
          default -> new Buffer[] {disk.source(FrontEndSocket.longs(sector, 8).array())};
        };
    return disk.prepare(type, sector, data);
  }
}
