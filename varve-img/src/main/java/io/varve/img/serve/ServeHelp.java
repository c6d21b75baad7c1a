// SPDX-License-Identifier: Apache-2.0
package io.varve.img.serve;

/// What `qemu-nbd --help` prints.
final class ServeHelp {
  private static final String TEXT =
      """
      Usage: PROGRAM [OPTIONS] FILE
        or:  PROGRAM -L [OPTIONS]
      ExportConfig an image over NBD, the network block device protocol

        -h, --help                show this and end
        -V, --version             show the version and end

      Where clients find it:
        -k, --socket=PATH         a unix socket
        -p, --port=PORT           a TCP port (10809 without it)
        -b, --bind=IFACE          the address for that port (this machine alone without it)
        -x, --export-name=NAME    the name that clients ask for (none without it)
        -D, --description=TEXT    a line for people
        -e, --shared=NUM          so many clients at a time, others wait (1; 0 for any number)
        -t, --persistent          go on when the last client has left
            --handshake-limit=N   a client has N seconds to ask for the image (10; 0 for ever)

      What they see:
        -f, --format=FORMAT       the image's format
            --image-opts          FILE is a list of options
        -o, --offset=OFFSET       the disk from there on
        -r, --read-only           clients cannot write
        -s, --snapshot            what clients write goes to a temporary file
        -l, --load-snapshot=SNAP  a snapshot inside the image, read-only
        -A, --allocation-depth    which layer holds what, as block status
        -B, --bitmap=NAME         a dirty bitmap of the image, as block status

      More:
        -L, --list                show what another server offers
            --object TYPE,id=ID   make an object such as a secret or certificates
            --tls-creds=ID        TLS with the certificates of that object
            --tls-hostname=NAME   with -L: the name in the server's certificate
            --fork                end once the server runs by itself
            --pid-file=PATH       write the server's process id there
        -n, --nocache, --cache=MODE, --discard=MODE, --aio=MODE
                                  as for qemu-img
      """;

  private ServeHelp() {}

  static String text(String program) {
    return TEXT.replace("PROGRAM", program);
  }
}
