# The parts of the Vagrant module that Vagrantfiles use.
module Vagrant
  VERSION = '2.4.9'.freeze
  DEFAULT_SERVER_URL = 'https://vagrantcloud.com'.freeze

  class << self
    def blocks
      @blocks ||= []
    end

    def configure(version, &block)
      raise Recorder::Refusal, "configuration version #{version} cannot be converted; only version 2 can" unless version.to_s == '2'

      blocks << block if block
    end

    def require_version(*) end

    def require_plugin(*) end

    def version?(*requirements)
      Gem::Requirement.new(*requirements).satisfied_by?(Gem::Version.new(VERSION))
    end

    # The file then takes the path that it takes for its owner, and the settings of the plugin are reported.
    def has_plugin?(*)
      true
    end

    def user_data_path
      Pathname.new(Dir.home).join('.vagrant.d')
    end

    # The base class of a plugin that the file defines.
    def plugin(*)
      Recorder::Host.report('plugin', 'Vagrant.plugin')
      Class.new do
        define_singleton_method(:name) { |*| 'plugin' }
        define_singleton_method(:method_missing) { |*| nil }
      end
    end
  end

  module Config
    def self.run(version = '1', &block)
      Vagrant.configure(version, &block)
    end
  end

  module Errors
    class VagrantError < StandardError; end

    def self.const_missing(_name)
      VagrantError
    end
  end

  module UI
    class Basic
      %i[detail error info output say success warn].each { |level| define_method(level) { |text, *| puts text } }
    end
    Colored = Basic
  end

  module Util
    module DeepMerge
      def self.deep_merge(base, other, &block)
        base.merge(other) do |key, old, new|
          next deep_merge(old, new, &block) if old.is_a?(Hash) && new.is_a?(Hash)

          block ? block.call(key, old, new) : new
        end
      end
    end

    module Platform
      class << self
        def platform
          RbConfig::CONFIG['host_os'].downcase
        end

        def architecture
          RbConfig::CONFIG['host_cpu'] =~ /arm64|aarch64/ ? 'arm64' : 'amd64'
        end

        # Such as `linux?` and `windows?`.
        def method_missing(name, *)
          name.to_s.end_with?('?') ? platform.start_with?(name.to_s.chomp('?')) : super
        end
      end
    end
  end
end

Gem.loaded_specs['vagrant'] = Gem::Specification.new('vagrant', Vagrant::VERSION) if defined?(Gem)

# Files ask whether a provider is usable and which version it has, and reopen its classes to change what Vagrant does.
module VagrantPlugins
  class VirtualBoxDriver
    def initialize(*) end

    def version
      '7.1.0'
    end
    alias read_version version

    def execute(*args)
      Recorder::Host.report('query', ['VBoxManage', *args].join(' '))
      +''
    end
  end

  module Namespace
    def const_missing(name)
      return const_set(name, Class.new(VirtualBoxDriver)) if self.name.end_with?('VirtualBox::Driver')

      const_set(name, name == :Provider ? provider_class : Module.new.extend(Namespace))
    end

    private

    def provider_class
      wanted = Recorder::Environment.requested_provider
      usable = (wanted ? [wanted] : Recorder::Environment::PROVIDERS).any? { |each| name.downcase.end_with?(each) }
      Class.new { %i[usable? installed?].each { |query| define_singleton_method(query) { |*| usable } } }
    end
  end
  extend Namespace

  TracePoint.new(:class) do |event|
    name = Module.instance_method(:name).bind(event.self).call.to_s
    Recorder::Host.report('plugin', name) if event.self.is_a?(Class) && name.start_with?('VagrantPlugins::Provider')
  end.enable
end

module Kernel
  alias require_without_vagrant require

  # Vagrant and its plugins need not be installed, and must not replace the stand-in.
  def require(name)
    return require_without_vagrant(name) unless name.to_s.match?(%r{\Avagrant(\z|[/-])})

    own = $LOAD_PATH.map { |directory| File.join(directory, "#{name}.rb") }.find { |path| File.file?(path) }
    Recorder.user_file?(own) ? require_without_vagrant(name) : true
  end
  private :require
end

# Ruby 3.2 removed these, and Vagrant keeps them.
[File, Dir].each { |type| type.define_singleton_method(:exists?) { |path| exist?(path) } }
