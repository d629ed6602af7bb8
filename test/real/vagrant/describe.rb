# Usage: ruby describe.rb VAGRANTFILE PROVIDER
# Prints the machines of a Vagrantfile as JSON, as the installed Vagrant sees them. The provider only selects the
# overrides, and need not be installed. Wherever Vagrant has a rule, this program calls Vagrant's code for it.
require "json"
require "ostruct"

path, provider = File.expand_path(ARGV.fetch(0)), ARGV.fetch(1).to_sym
ARGV.replace(["up"])
ENV["VAGRANT_CHECKPOINT_DISABLE"] = "1"
ENV["VAGRANT_DEFAULT_PROVIDER"] = provider.to_s
# Both are standard from Vagrant 2.4 on.
ENV["VAGRANT_EXPERIMENTAL"] = "dependency_provisioners,disks"
# A Vagrantfile may print.
result = $stdout.dup
$stdout.reopen($stderr)

require "vagrant"
require "vagrant/action/builtin/mixin_provisioners"
require "vagrant/util/numeric"
require "vagrant/util/scoped_hash_override"
require Vagrant.source_root.join("plugins/providers/virtualbox/model/forwarded_port").to_s
require Vagrant.source_root.join("plugins/providers/virtualbox/util/compile_forwarded_ports").to_s

# Debian's Vagrant has VirtualBox built in, but libvirt is a plugin. Vagrant merges these two settings for it.
class LibvirtConfig < Vagrant.plugin("2", :config)
  attr_accessor :cpus, :memory
end

class LibvirtPlugin < Vagrant.plugin("2")
  name "libvirt sizes"
  config(:libvirt, :provider) { LibvirtConfig }
end

class MachineDescription
  include Vagrant::Action::Builtin::MixinProvisioners
  include VagrantPlugins::ProviderVirtualBox::Util::CompileForwardedPorts

  def initialize(environment, name, provider)
    @environment = environment
    @name = name
    @provider = provider
    @config = environment.vagrantfile.machine_config(name, provider, nil, nil, false).fetch(:config)
  end

  def to_h
    {
      name: @name,
      autostart: @environment.vagrantfile.machine_names_and_options[@name].fetch(:autostart, true) ? true : false,
      hostname: @config.vm.hostname,
      cpus: size(:cpus),
      memoryMiB: size(:memory),
      disks: disks + attached_disks,
      networks: networks,
      forwards: forwards,
      folders: folders,
      provisioners: provisioners
    }
  end

  private

  def size(name)
    settings = @config.vm.get_provider_config(@provider)
    return settings.public_send(name)&.to_i if @provider == :libvirt

    # VirtualBox applies its customizations in order.
    words = settings.customizations.map(&:last).select { |command| command.first.to_s == "modifyvm" }.flatten
    index = words.rindex("--#{name}")
    index && words[index + 1].to_i
  end

  def disks
    @config.vm.disks.select { |disk| disk.type == :disk }.map do |disk|
      bytes = disk.size.is_a?(String) ? Vagrant::Util::Numeric.string_to_bytes(disk.size) : disk.size
      { primary: disk.primary, bytes: bytes }
    end
  end

  # The disks that VBoxManage commands create and attach.
  def attached_disks
    return [] unless @provider == :virtualbox

    commands = @config.vm.get_provider_config(@provider).customizations.map { |_, command| command.map(&:to_s) }
    value = ->(command, flag) { command.each_cons(2).to_h[flag] }
    attached = commands.select { |name, *| name == "storageattach" }.map { |command| value[command, "--medium"] }
    created = commands.select { |name, *| %w[createhd createmedium].include?(name) }
    sizes = created.to_h { |command| [value[command, "--filename"], value[command, "--size"].to_i] }
    sizes.slice(*attached).values.map { |size_mib| { primary: false, bytes: size_mib * 2**20 } }
  end

  # In the order of the guest's interfaces. Adapter 1 is the management network.
  def networks
    free_adapters = (2..36).to_a
    adapters = {}
    @config.vm.networks.each do |type, options|
      next if type == :forwarded_port

      options = scoped_hash_override(options, @provider)
      segment = options[:intnet] == true ? "intnet" : options[:intnet] || options[:network_name]
      dhcp = options[:type].to_s == "dhcp"
      adapters[options[:adapter] || free_adapters.shift] = {
        public: type == :public_network,
        segment: segment,
        dhcp: dhcp,
        configured: options[:auto_config] != false,
        ip: dhcp ? nil : options[:ip],
        prefix: dhcp ? nil : options[:ip] && IPAddr.new("#{options[:ip]}/#{options[:netmask] || 24}").prefix
      }
    end
    adapters.sort.map(&:last)
  end

  def forwards
    compile_forwarded_ports(@config).map do |port|
      { id: port.id, protocol: port.protocol, hostIp: port.host_ip, host: port.host_port, guest: port.guest_port }
    end
  end

  def folders
    @config.vm.synced_folders.values.reject { |folder| folder[:disabled] }.map do |folder|
      {
        host: File.expand_path(folder[:hostpath], @environment.root_path),
        guest: folder[:guestpath],
        type: folder[:type],
        readonly: Array(folder[:mount_options]).include?("ro")
      }
    end
  end

  def provisioners
    machine = OpenStruct.new(name: @name, config: @config, env: @environment, ui: Vagrant::UI::Silent.new)
    instances = provisioner_instances(machine: machine)
    instances.map do |instance, options|
      type = provisioner_type_map(machine: machine).fetch(instance)
      { type: type, run: options[:run] || :once }.merge(details(type, instance, instance.config))
    end
  end

  def details(type, instance, config)
    case type
    when :shell
      env = config.env.to_h { |name, value| [name, value.to_s] }
      args = config.args.is_a?(Array) ? config.args.map { |arg| instance.send(:quote_and_escape, arg) } : config.args
      settings = %i[inline path privileged reboot].to_h { |key| [key, config.public_send(key)] }
      settings.merge(env: env, args: Array(args).join(" "))
    when :file
      { source: config.source, destination: config.destination }
    when :ansible, :ansible_local
      limit = Array(config.limit || @name).join(",")
      { playbook: config.playbook, become: config.become ? true : false, limit: limit,
        inventoryPath: config.inventory_path, inventory: inventory(instance) }
    else
      {}
    end
  end

  # The inventory that Vagrant generates once all machines exist, without their connection variables.
  def inventory(provisioner)
    names = @environment.machine_names
    provisioner.instance_variable_set(:@inventory_machines, names.to_h { |name| [name, true] })
    "#{names.join("\n")}\n#{provisioner.send(:generate_inventory_groups)}"
  end
end

Dir.chdir(File.dirname(path))
# As in every Vagrant command, this evaluates the blocks of all machines once. VAGRANT_NO_PLUGINS would prevent that.
environment = Vagrant::Environment.new(
  vagrantfile_name: File.basename(path),
  local_data_path: File.join(ENV.fetch("VAGRANT_HOME"), "project")
)
machines = environment.machine_names.map { |name| MachineDescription.new(environment, name, provider).to_h }
result.puts JSON.pretty_generate(machines)
