# SPDX-License-Identifier: Apache-2.0
# Defines, starts and protects a VM on an existing image. A second run changes nothing.
#   ansible-playbook -i HOSTS --become protect.yml -e vm=shop -e image=/var/lib/libvirt/images/shop.qcow2
- name: Define and protect a VM
  hosts: all
  gather_facts: false
  vars:
    uri: qemu:///system
    domain_type: kvm
    memory_mib: 2048
    pool: main
    keep: 7d
    varve: varve
  tasks:
    - name: List the domains
      community.libvirt.virt:
        uri: "{{ uri }}"
        command: list_vms
      register: domains

    # Each snapshot gives the disk a new file, which only the stored definition has.
    - name: Define the domain once
      when: vm not in domains.list_vms
      community.libvirt.virt:
        uri: "{{ uri }}"
        command: define
        xml: |
          <domain type='{{ domain_type }}'>
            <name>{{ vm | e }}</name>
            <memory unit='MiB'>{{ memory_mib }}</memory>
            <os><type machine='q35'>hvm</type></os>
            <features><acpi/></features>
            <devices>
              <disk type='file'>
                <driver name='qemu' type='qcow2'/>
                <source file='{{ image | e }}'/>
                <target dev='vda' bus='virtio'/>
              </disk>
              <console type='pty'/>
            </devices>
          </domain>

    - name: Start it
      community.libvirt.virt:
        uri: "{{ uri }}"
        name: "{{ vm }}"
        state: running

    - name: Read the schedules
      ansible.builtin.command:
        argv: ["{{ varve }}", schedule, list, --json]
      register: listing
      changed_when: false

    # The command is idempotent, and also completes an interrupted run.
    - name: Protect it
      ansible.builtin.command:
        argv: ["{{ varve }}", vm, protect, "{{ uri }}#{{ vm }}", --pool, "{{ pool }}", --keep, "{{ keep }}", --take-in, auto]
      changed_when: >-
        keep not in (listing.stdout | from_json).schedules
        | selectattr('kind', 'eq', 'vm') | selectattr('name', 'eq', vm) | map(attribute='keep')
