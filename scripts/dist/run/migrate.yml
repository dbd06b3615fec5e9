# Installs Kedge on the hosts of the group "kafka", and runs a plan from this machine. docs/run.md explains the variables.
#
#   ansible-playbook -i hosts migrate.yml -e kedge_plan=/home/ops/plan
#   ansible-playbook -i hosts migrate.yml -e kedge_plan=/home/ops/plan -e kedge_cluster=CLUSTER_ID -e kedge_approve=other-brokers
- name: Install Kedge
  hosts: kafka
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Create the directory
      ansible.builtin.file:
        path: /opt/kedge/bin
        state: directory
        mode: "0755"

    - name: Copy the binary
      ansible.builtin.copy:
        src: "{{ kedge_binary | default('/opt/kedge/bin/kedge') }}"
        dest: /opt/kedge/bin/kedge
        mode: "0755"

- name: Migrate the cluster
  hosts: localhost
  connection: local
  gather_facts: false
  tasks:
    - name: Run the plan, or preview it if kedge_cluster is not set
      ansible.builtin.command:
        argv: >-
          {{ [kedge_binary | default('/opt/kedge/bin/kedge'), 'migrate', 'run', kedge_plan]
             + (['--execute', '--cluster=' ~ kedge_cluster] if kedge_cluster is defined else [])
             + (['--approve=' ~ kedge_approve] if kedge_approve is defined else [])
             + kedge_options | default([]) }}
      register: kedge_run
      changed_when: kedge_run.stdout is search(' step [0-9]+/[0-9]+ ')
      # The exit code 5 means that the next step needs approval.
      failed_when: kedge_run.rc not in [0, 5]

    - name: Show the steps, the warnings and the result
      ansible.builtin.debug:
        msg: "{{ kedge_run.stdout_lines }}"
      when: not ansible_check_mode
