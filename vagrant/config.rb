# Records the calls on Vagrant's configuration objects, and runs their blocks in Vagrant's order.
module Recorder
  # Accepts any setting. `prefix` is the path from the root object, such as `vm.`.
  class Config
    # The blocks of other calls, such as triggers, would run only while Vagrant manages a machine.
    IMMEDIATE_BLOCKS = %w[vm.provision vm.disk vm.cloud_init].freeze

    def initialize(calls, has_namespaces: false, prefix: '')
      @calls = calls
      @has_namespaces = has_namespaces
      @prefix = prefix
      @values = {}
    end

    def method_missing(method, *args, &block)
      name = method.to_s
      return read(name) if args.empty? && block.nil?
      return read(args.first.to_s) if name == '[]'
      return method_missing("#{args.first}=", args.last) if name == '[]='

      @values[name.chomp('=')] = args.first if name.end_with?('=')
      record("#{@prefix}#{name.chomp('=')}", args, block)
      nil
    end

    def respond_to_missing?(method, _private = false)
      !method.to_s.start_with?('to_')
    end

    def to_s
      ''
    end

    def inspect
      "config.#{@prefix}".chomp('.')
    end

    private

    # A method of a provider or a plugin can have an effect without arguments, so that call is recorded.
    def read(name)
      @values.fetch(name) do
        # Files append to this list of the hosts-file plugins.
        next [].tap { |list| method_missing('aliases=', list) } if name == 'aliases'

        record("#{@prefix}#{name}", [], nil) unless @has_namespaces || @prefix.start_with?('vm.', 'ssh.')
        @values[name] = Config.new(@calls, prefix: "#{@prefix}#{name}.")
      end
    end

    def record(name, args, block)
      call = { name: name, args: args, at: Recorder.location }
      Environment.count_machine(args.first) if name == 'vm.define'
      if block && IMMEDIATE_BLOCKS.include?(name)
        block.call(Config.new(call[:block] = []))
      elsif block
        call[:deferred] = block
      end
      @calls << call
    end
  end

  # A layer is the list of calls of one `configure`, `define` or override block. Vagrant merges them in that order.
  class Environment
    PROVIDERS = %w[virtualbox libvirt].freeze

    class << self
      def requested_provider
        [Recorder.request['provider'], ENV.to_h['VAGRANT_DEFAULT_PROVIDER']].find { |name| PROVIDERS.include?(name) }
      end

      def count_machine(name)
        limit = Recorder.request['maxMachines']
        (@names ||= Set.new) << name.to_s
        raise Refusal, "the file defines more than #{limit} machines, which is the limit of a lab" if @names.size > limit
      end
    end

    def initialize(blocks)
      raise Refusal, 'the file does not call Vagrant.configure' if blocks.empty?

      @outer = blocks.map { |block| run(block) }
    end

    # A block can change the outer `config`. That affects every machine, because Vagrant loads them all before it uses one.
    def evaluate
      machines = definitions
      machines.each { |machine| machine[:layers] = machine.delete(:blocks).map { |block| run(block) } }
      provider = choose_provider(@outer + machines.flat_map { |machine| machine[:layers] })
      machines.each { |machine| machine[:layers] += run_providers(@outer + machine[:layers], provider) }
      outer = @outer.map { |calls| calls.reject { |call| call[:name] == 'vm.define' } }
      machines.each { |machine| machine[:layers] = outer + machine[:layers] }
      { provider: provider, machines: machines }
    end

    private

    def run(block)
      calls = []
      block.call(Config.new(calls, has_namespaces: true))
      calls
    end

    def definitions
      machines = {}
      calls_named('vm.define', @outer).each do |call|
        name, options = call[:args]
        machine = machines[name.to_s] ||= { name: name.to_s, options: {}, at: call[:at], blocks: [] }
        machine[:options].merge!(options) if options.is_a?(Hash)
        machine[:blocks] << call[:deferred] if call[:deferred]
      end
      machines.empty? ? [{ name: 'default', options: {}, at: Recorder.location, blocks: [] }] : machines.values
    end

    def choose_provider(layers)
      named = calls_named('vm.provider', layers).map { |call| call[:args].first.to_s }
      Environment.requested_provider || (PROVIDERS & named).first || PROVIDERS.first
    end

    def run_providers(layers, provider)
      chosen = calls_named('vm.provider', layers).select { |call| call[:args].first.to_s == provider && call[:deferred] }
      chosen.map { |call| run_provider(call) }
    end

    # Returns the override layer. A block of the outer `config` runs once for all machines.
    def run_provider(call)
      (@overrides ||= {}.compare_by_identity)[call] ||= [].tap do |override|
        call[:deferred].call(Config.new(call[:block] = []), Config.new(override, has_namespaces: true))
      end
    end

    def calls_named(name, layers)
      layers.flatten(1).select { |call| call[:name] == name }
    end
  end
end
