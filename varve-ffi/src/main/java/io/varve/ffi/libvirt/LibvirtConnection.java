// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.libvirt;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/// A connection to a libvirt daemon, with the rights of this process.
///
/// **Threads.** One at a time, for the connection and its domains together.
public final class LibvirtConnection implements AutoCloseable {
  /// `VIR_DOMAIN_SAVE_RUNNING`
  private static final int RESTORE_RUNNING = 2;

  /// `VIR_DOMAIN_SAVE_PAUSED`
  private static final int RESTORE_PAUSED = 4;

  /// `VIR_DOMAIN_START_PAUSED`
  private static final int PAUSED = 1;

  /// `VIR_DOMAIN_START_AUTODESTROY`
  private static final int AUTODESTROY = 2;

  /// Names a host description for libvirt's in-process test driver, which then replaces every
  /// daemon. The training of the start-up cache sets it.
  private static final String SIMULATED_HOST = "varve.libvirt.simulate";

  private static MemorySegment simulation = MemorySegment.NULL;

  private final Library library;

  /// Each is requested once. An upgrade of libvirt closes the connection.
  private final Map<Call, Long> versions = new HashMap<>();

  private MemorySegment pointer;

  private LibvirtConnection(Library library, MemorySegment pointer) {
    this.library = library;
    this.pointer = pointer;
  }

  /// True if the host has libvirt's C library.
  public static boolean available() {
    return Library.FOUND.isPresent();
  }

  /// Connects to the daemon of a URI of libvirt, such as `qemu:///system`.
  ///
  /// @throws IllegalStateException if the host has no libvirt
  public static LibvirtConnection open(String uri) throws LibvirtException {
    Library library =
        Library.FOUND.orElseThrow(() -> new IllegalStateException(Library.FILE + " is missing"));
    String host = System.getProperty(SIMULATED_HOST);
    return new LibvirtConnection(
        library, host == null ? connect(library, uri) : simulate(library, host));
  }

  private static MemorySegment connect(Library library, String uri) throws LibvirtException {
    try (Arena arena = Arena.ofConfined()) {
      return library.pointer(Call.OPEN, arena.allocateFrom(uri));
    }
  }

  /// The test driver keeps its domains in the connection, so all callers share one.
  private static synchronized MemorySegment simulate(Library library, String host)
      throws LibvirtException {
    if (simulation.address() == 0) {
      simulation = connect(library, "test://" + Path.of(host).toUri().getRawPath());
    }
    library.number(Call.ADD_REFERENCE, simulation);
    return simulation;
  }

  /// The kind of hypervisor, such as `QEMU`.
  public String hypervisor() throws LibvirtException {
    MemorySegment connection = pointer();
    return Library.text(library.pointer(Call.HYPERVISOR, connection));
  }

  /// The hypervisor's version: a million for the major, a thousand for the minor, and the release.
  public long version() throws LibvirtException {
    return version(Call.VERSION);
  }

  /// The version of the libvirt daemon, encoded like [#version].
  public long libraryVersion() throws LibvirtException {
    return version(Call.LIBRARY_VERSION);
  }

  private long version(Call call) throws LibvirtException {
    MemorySegment connection = pointer();
    Long known = versions.get(call);
    if (known != null) {
      return known;
    }
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment result = arena.allocate(ValueLayout.JAVA_LONG);
      library.number(call, connection, result);
      long version = result.get(ValueLayout.JAVA_LONG, 0);
      versions.put(call, version);
      return version;
    }
  }

  /// `virConnectGetCapabilities`: the XML that describes the host.
  public String capabilities() throws LibvirtException {
    MemorySegment connection = pointer();
    return library.takeText(Call.CAPABILITIES, connection);
  }

  /// `virConnectDomainXMLToNative`: the command line that QEMU would get for this definition.
  public String commandLine(String xml) throws LibvirtException {
    MemorySegment connection = pointer();
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment format = arena.allocateFrom("qemu-argv");
      MemorySegment text = arena.allocateFrom(xml);
      return library.takeText(Call.TO_NATIVE, connection, format, text, 0);
    }
  }

  /// The domain of that name, running or off.
  ///
  /// @throws LibvirtException with [LibvirtException#NO_DOMAIN] if there is none
  public LibvirtDomain domain(String name) throws LibvirtException {
    MemorySegment connection = pointer();
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment text = arena.allocateFrom(name);
      return new LibvirtDomain(library, library.pointer(Call.LOOKUP, connection, text));
    }
  }

  /// The domain with that UUID.
  ///
  /// @throws LibvirtException with [LibvirtException#NO_DOMAIN] if there is none
  public LibvirtDomain domainByUuid(String uuid) throws LibvirtException {
    MemorySegment connection = pointer();
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment text = arena.allocateFrom(uuid);
      return new LibvirtDomain(library, library.pointer(Call.LOOKUP_BY_UUID, connection, text));
    }
  }

  /// The UUIDs of all domains, running or off.
  public List<String> domainUuids() throws LibvirtException {
    return List.copyOf(domainNames().keySet());
  }

  /// The names of all domains, running or off, by their UUIDs.
  public Map<String, String> domainNames() throws LibvirtException {
    Map<String, String> names = new LinkedHashMap<>();
    visitDomains(Listed.ALL, domain -> names.put(domain.uuid(), domain.name()));
    return names;
  }

  /// `virConnectListAllDomainsFlags`
  public enum Listed {
    ALL(0),
    PERSISTENT(1 << 2),
    WITH_MANAGED_SAVE(1 << 8);

    private final int flags;

    Listed(int flags) {
      this.flags = flags;
    }
  }

  /// Uses a domain, which is valid only during the call.
  public interface DomainVisitor {
    void visit(LibvirtDomain domain) throws LibvirtException;
  }

  /// Lists domains with one request.
  public void visitDomains(Listed which, DomainVisitor visitor) throws LibvirtException {
    MemorySegment connection = pointer();
    List<LibvirtDomain> domains = new ArrayList<>();
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment array = arena.allocate(ValueLayout.ADDRESS);
      int count = library.number(Call.DOMAINS, connection, array, which.flags);
      MemorySegment entries =
          array.get(ValueLayout.ADDRESS, 0).reinterpret(count * ValueLayout.ADDRESS.byteSize());
      for (int i = 0; i < count; i++) {
        domains.add(new LibvirtDomain(library, entries.getAtIndex(ValueLayout.ADDRESS, i)));
      }
      library.invoke(Call.FREE, entries);
      for (LibvirtDomain domain : domains) {
        visitor.visit(domain);
      }
    } finally {
      domains.forEach(LibvirtDomain::close);
    }
  }

  /// The daemon's storage pools; valid until this connection is closed.
  public LibvirtStoragePools storagePools() {
    return new LibvirtStoragePools(library, pointer());
  }

  /// The daemon's virtual networks; valid until this connection is closed.
  public LibvirtNetworks networks() {
    return new LibvirtNetworks(library, pointer());
  }

  /// Stores a definition, for a new domain or in place of the one that the domain of this name and
  /// UUID has. A domain that runs has it from its next start on.
  public void define(String xml) throws LibvirtException {
    MemorySegment connection = pointer();
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment text = arena.allocateFrom(xml);
      library.invoke(Call.FREE_DOMAIN, library.pointer(Call.DEFINE, connection, text));
    }
  }

  /// `virDomainOpenConsole`. The console must be a pseudo-terminal.
  public LibvirtConsole console(LibvirtDomain domain) throws LibvirtException {
    return LibvirtConsole.open(library, pointer(), domain.pointer());
  }

  /// Starts a paused domain without storing its definition. libvirt destroys it when this
  /// connection ends.
  public LibvirtDomain startTransient(String xml) throws LibvirtException {
    MemorySegment connection = pointer();
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment text = arena.allocateFrom(xml);
      return new LibvirtDomain(
          library, library.pointer(Call.CREATE_TRANSIENT, connection, text, PAUSED | AUTODESTROY));
    }
  }

  /// Starts a domain that is off from its saved memory. The memory stays.
  ///
  /// @param memory as a snapshot with memory wrote it
  /// @param xml what the domain is started with. A guest notices no other disk files; libvirt
  ///   refuses what it would notice
  public void restore(Path memory, String xml, boolean paused) throws LibvirtException {
    MemorySegment connection = pointer();
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment from = arena.allocateFrom(memory.toString());
      MemorySegment text = arena.allocateFrom(xml);
      library.number(
          Call.RESTORE, connection, from, text, paused ? RESTORE_PAUSED : RESTORE_RUNNING);
    }
  }

  /// Replaces the definition in a save image. libvirt refuses what [#restore] would refuse.
  public void defineSaveImage(Path image, String xml) throws LibvirtException {
    MemorySegment connection = pointer();
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment file = arena.allocateFrom(image.toString());
      MemorySegment text = arena.allocateFrom(xml);
      library.number(Call.DEFINE_SAVE_IMAGE, connection, file, text, 0);
    }
  }

  private MemorySegment pointer() {
    if (pointer.address() == 0) {
      throw new IllegalStateException("the connection is closed");
    }
    return pointer;
  }

  /// The daemon goes on. Domains of this connection are closed before.
  @Override
  public void close() {
    if (pointer.address() != 0) {
      library.invoke(Call.CLOSE, pointer);
      pointer = MemorySegment.NULL;
    }
  }
}
