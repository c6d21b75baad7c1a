// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.Varve;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.PoolView;
import io.varve.engine.serve.DiskHost;
import io.varve.image.words.ShellWord;
import io.varve.nbd.NbdServer;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;

/// What is served, for people: they attach and detach disks, and are told where to find them.
public final class ExportPlaces {
  private final Varve varve;
  private final DiskHost host;
  private final Offers offers;
  private final ServedDisks disks;
  private final NbdServer server;
  private final Path socket;

  public ExportPlaces(
      Varve varve, Offers offers, ServedDisks disks, NbdServer server, Path socket) {
    this.varve = varve;
    this.host = DiskHost.of(varve);
    this.offers = offers;
    this.disks = disks;
    this.server = server;
    this.socket = socket;
  }

  /// @param disk its address, or that of a snapshot
  /// @param socket where NBD clients ask for it, by that address
  /// @param size bytes that a guest sees
  /// @param clients connections that have it
  public record Place(String disk, Path socket, long size, boolean writable, int clients) {}

  public List<Place> list() {
    List<Place> places = new ArrayList<>();
    for (DiskView disk : varve.disks().list(null)) {
      DiskAddress address = DiskAddress.parse(disk.address());
      if (offers.has(address)) {
        places.add(place(address, disk.size()));
      }
    }
    for (String word : offers.words()) {
      if (word.indexOf('@') >= 0) {
        DiskAddress address = DiskAddress.parse(word);
        places.add(place(address, varve.disks().show(address.diskOnly()).size()));
      }
    }
    return places;
  }

  private Place place(DiskAddress address, long size) {
    OpenDisk open = disks.openNow(host.find(address).key());
    return new Place(
        address.toString(),
        socket,
        size,
        address.snapshot() == null,
        open == null ? 0 : open.clients());
  }

  /// Serves a disk or a snapshot from now on, also after the next start.
  public Place attach(String disk) throws IOException {
    DiskAddress address = attach(varve, offers, disk);
    disks.former().attached(host.find(address));
    return place(address, varve.disks().show(address.diskOnly()).size());
  }

  private static DiskAddress attach(Varve varve, Offers offers, String disk) throws IOException {
    if (Offers.isPattern(disk)) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_ADDRESS,
          "'" + disk + "' is a pattern, expected one disk",
          "Attach them one by one, or start the server with the pattern: varve serve '"
              + disk
              + "'.");
    }
    DiskAddress address = DiskHost.of(varve).find(DiskAddress.parse(disk)).address();
    if (address.snapshot() != null) {
      varve.snapshots().show(address);
    }
    offers.add(address.toString());
    return address;
  }

  /// As [#attach], for a word that may also name a pool, or many disks with `*` and `?`.
  public void offer(String word) throws IOException {
    offer(varve, offers, word);
  }

  /// The same for a server that has no clients yet.
  public static void offer(Varve varve, Offers offers, String word) throws IOException {
    boolean pool = varve.pools().list().stream().map(PoolView::name).anyMatch(word::equals);
    if (pool || Offers.isPattern(word)) {
      offers.add(word);
    } else {
      attach(varve, offers, word);
    }
  }

  /// Serves it no longer.
  ///
  /// @param word as it was attached: a disk, a snapshot, a pool or a pattern
  /// @param force takes disks from clients that have them; their requests fail, or wait for the
  ///   disk to come back unchanged
  /// @return the words by which it is served all the same; its clients keep it then
  /// @throws BusyException if `force` names a disk that a client would keep
  public List<String> detach(String word, boolean force) throws IOException {
    String offered = offered(word);
    List<String> others = otherWords(offered);
    if (force && !others.isEmpty()) {
      requireNoClient(offered, others);
    }
    List<OpenDisk> lost =
        disks.openNow().stream()
            .filter(disk -> offers.wordsFor(disk.known().address()).equals(List.of(offered)))
            .toList();
    if (!lost.isEmpty() && !force) {
      throw new BusyException(
          ProblemCode.BUSY,
          "a client has '" + lost.getFirst().name() + "' open",
          "Shut its VM down first, or disconnect it with --force.");
    }
    offers.remove(offered);
    takeAll(lost);
    return others;
  }

  /// The other words that serve this disk or snapshot; none for a pool or a pattern.
  private List<String> otherWords(String offered) {
    return offered.indexOf('/') < 0 || Offers.isPattern(offered)
        ? List.of()
        : offers.wordsFor(DiskAddress.parse(offered)).stream()
            .filter(word -> !word.equals(offered))
            .toList();
  }

  /// A client that lost such a disk would connect again at once.
  private void requireNoClient(String disk, List<String> others) {
    if (disks.openNow().stream().anyMatch(open -> open.known().address().toString().equals(disk))) {
      String first =
          others.stream()
              .map(word -> "varve detach " + ShellWord.of(word))
              .collect(Collectors.joining(", "));
      throw new BusyException(
          ProblemCode.BUSY,
          "a client would keep '%s', which is also served by: %s"
              .formatted(disk, String.join(", ", others)),
          ("Shut its VM down. Or attach the other disks that must stay served, and run:"
                  + " %s, then varve detach %s --force.")
              .formatted(first, ShellWord.of(disk)));
    }
  }

  /// Goes on after a failure: no offer is left by which the rest could be detached.
  private void takeAll(List<OpenDisk> lost) throws IOException {
    IOException failure = null;
    for (OpenDisk disk : lost) {
      try {
        if (disk.known().address().snapshot() == null) {
          disks.former().take(server, disk);
        } else {
          disks.takeFrom(server, disk);
        }
      } catch (IOException e) {
        failure = failure == null ? e : failure;
      }
    }
    if (failure != null) {
      throw failure;
    }
  }

  /// The processes that do not get a disk, since it has changed after they lost it.
  public List<Long> refused(String disk) throws IOException {
    return disks.former().refused(host.find(DiskAddress.parse(disk)));
  }

  /// Called again and again; see [FormerClients].
  public void watchFormerClients() throws IOException {
    disks.watchClients(server);
  }

  /// The word of the offers that a user means.
  private String offered(String word) {
    List<String> words = offers.words();
    if (words.contains(word)) {
      return word;
    }
    String cure = "Detach one of these: " + String.join(", ", words) + ".";
    if (Offers.isPattern(word)) {
      throw new NotFoundException(
          ProblemCode.DISK_NOT_FOUND, "'" + word + "' was not attached by that name", cure);
    }
    DiskAddress address = host.find(DiskAddress.parse(word)).address();
    if (!words.contains(address.toString())) {
      throw new NotFoundException(
          ProblemCode.DISK_NOT_FOUND,
          "'" + address + "' was not attached by that name",
          offers.has(address)
              ? ("It is served as part of: %s. While no client has it open, a VM can still"
                      + " open its file.")
                  .formatted(String.join(", ", offers.wordsFor(address)))
              : "It is not served.");
    }
    return address.toString();
  }
}
